#pragma once

/* Delivers one message to its recipients, each with its own outcome. A retry of a mail whose
 * topmost Received field has an id is recognised by its idempotency key and gives one copy. Other
 * mail has no key: equal bytes may be two intended mails. */

#include "directory/account.h"
#include "mail/store/mailbox.h"
#include "mta/queue/queue.h"

struct delivery_service {
	struct accounts *accounts;
	struct mail_store *store;
	struct queue *queue; /* NULL: sending is off */
	/* With several data centres, where mail waits that a mailbox cannot take now, whether or
	 * not sending is on. NULL: the client has to retry. */
	struct queue *local_queue;
	struct filters *filters; /* sieve/scripts/filters.h; NULL: no scripts run */
	const char *server_name;
	bool records_sent; /* a webhook wants the event `sent` */
};

/* Lets a submission follow its mail. With sending on, such mail always goes through the queue. */
struct delivery_tracker {
	struct uuid submission;
	/* Called after each addition to the queue; rules can split a mail into several. */
	void (*queued)(struct delivery_tracker *tracker, const struct queue_request *request);
};

struct delivery_mail {
	struct slice sender;            /* reverse path as given; empty for <> */
	struct slice sender_parameters; /* as given: part of what makes two deliveries the same */
	struct slice received_by_us;    /* the fields that we add, with their line breaks */
	struct slice content;           /* every byte as received */
	const char *protocol, *peer;    /* for the log */
	uint8_t flags;                  /* enum queue_mail_flag */
	struct account_id submitter;    /* nil unless a user who has logged in sends it */
	bool must_report; /* with sending on: every failure is bounced, and none refused */
	/* What spam and virus filters have found, for Sieve. */
	uint8_t spam_level;  /* 0: not tested; else 1 plus the percentage */
	uint8_t virus_level; /* 0 (not tested) to 5 */

	/* For the queue. */
	int priority;
	uint64_t release_us;
	struct slice name; /* of mail that the server makes: equal names are one mail */
	struct uuid cause; /* as in struct queue_request */
	/* Not nil: it is queued under this id, even if all that is left to do is a bounce. */
	struct uuid queue_id;
	struct slice forwarder;           /* of a redirect: the user's address */
	bool cannot_be_refused;           /* nobody could be told, so a script's reject keeps it */
	struct delivery_tracker *tracker; /* may be NULL */

	/* By delivery_prepare(). */
	bool has_received_id;
	uint8_t digest[32]; /* SHA-256 of the content */
	bool is_shared;     /* the content is stored once for all recipients */
	struct shared_content shared;
};

struct delivery_recipient {
	struct slice address;    /* as given */
	struct slice parameters; /* as given */
	struct delivery_target *targets;
	size_t target_count;
	bool is_relayed; /* the address itself is in another domain */
	/* Where mail goes that no script files elsewhere; created if missing. Empty: INBOX or Junk.
	 */
	struct slice folder;
	struct slice route; /* for other servers; empty: chosen by the domains */
};

/* `copies`: how many mailboxes the mail goes to. */
void delivery_prepare(struct delivery_mail *mail, size_t copies);

/* Who gets mail for this address. ERR_NOT_FOUND: nobody. ERR_DENIED: not our domain. */
MUST_CHECK struct error *delivery_resolve(struct op *op, const struct delivery_service *service,
	struct slice address, struct delivery_target **ret_targets, size_t *ret_count);

/* Delivers to one recipient. NULL: the mail is in every target's mailbox; *ret_is_retry: an earlier
 * attempt had already put it into all of them. After ERR_UNCERTAIN and the temporary errors the
 * sender must retry. */
MUST_CHECK struct error *deliver_message(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipient, bool *ret_is_retry);

/* Delivers to one target, which must be an account. `once_key` may be empty. */
MUST_CHECK struct error *deliver_to_target(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipient, size_t index,
	struct slice once_key, bool *ret_is_retry);

/* Of several errors, the sender must hear the one with the highest rank. NULL has rank 0. */
int delivery_retry_rank(const struct error *err);
