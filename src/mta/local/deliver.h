#pragma once

/* Delivers one message to one mailbox. A retry of a mail whose topmost Received field has an id is
 * recognised by its idempotency key and gives one copy. Other mail has no key: equal bytes may be
 * two intended mails. */

#include "users/directory/account.h"
#include "mail/store/mailbox.h"
#include "mta/queue/queue.h"

struct outbox_entry;
struct outgoing;
struct rules;

struct delivery_service {
	struct accounts *accounts;
	struct mail_store *store;
	struct queue *queue; /* NULL: sending is off */
	/* With several data centres, this queue holds mail that a mailbox cannot take now, whether
	 * or not sending is on. If it is NULL, the client has to retry. */
	struct queue *local_queue;
	struct filters *filters; /* users/scripts/filters.h; NULL: no scripts run */
	const char *server_name;
	struct sent_counter *sent; /* mta/limits/counter.h; NULL: users have no limit */
	bool records_sent;         /* a webhook wants the event `sent` */
	/* Queues what a script sends, once its outbox entry is committed. Set with `queue`. */
	struct error *(*send_outgoing)(struct op *op, const struct delivery_service *service,
		struct account_id account, const struct outbox_entry *entry,
		const struct outgoing *outgoing);
	/* Asks the old server about a recipient. *ret_refusal is an SMTP reply, or empty. */
	struct error *(*ask_old_server)(
		struct op *op, void *context, struct slice address, struct slice *ret_refusal);
	/* Asks the server of an inbound route about a recipient. ERR_NOT_FOUND: that server does
	 * not know the address. */
	struct error *(*ask_inner_server)(
		struct op *op, void *context, struct slice address, struct slice *ret_refusal);
	void *prober; /* the context of both callbacks */
	/* Is called before a recipient is refused as unknown. An error defers the mail. May be
	 * NULL. */
	struct error *(*confirm_refusal)(struct op *op, struct engine *engine);
	/* The rules for mail that enters another tenant. They apply even where no stage of the
	 * rules runs. May be NULL. */
	struct rules *rules;
};

/* Names the recipient in mail that is relayed to the old server or an inner one. The field reveals
 * a loop. */
#define RELAYED_TO_FIELD "X-Holdfast-Relayed-To"

/* Marks mail for the old server or an inner one that no user here has written. Its value is the
 * domain in From. See mta/intake/inner_server.h. */
#define STRANGER_FIELD "X-Holdfast-Stranger"

/* This is the first field of mail that a script redirects. */
#define SIEVE_REDIRECTED_FIELD "X-Sieve-Redirected-From"

/* Marks a redirected copy that a script has edited. It stays on through further redirects, because
 * a script that deletes it has edited the copy too. */
#define SIEVE_EDITED_FIELD "X-Sieve-Edited-By"

/* Lets a submission follow its mail. With sending on, such mail always goes through the queue. */
struct delivery_tracker {
	struct uuid submission;
	/* Called after each addition to the queue; rules can split a mail into several. */
	void (*queued)(struct delivery_tracker *tracker, const struct queue_request *request);
};

struct delivery_mail {
	struct slice sender;            /* reverse path as given; empty for <> */
	struct slice sender_parameters; /* as given; part of the idempotency key */
	struct slice received_by_us;    /* the fields that we add, with their line breaks */
	struct slice content;           /* every byte as received */
	const char *protocol, *peer;    /* for the log */
	uint8_t flags;                  /* enum queue_mail_flag */
	struct account_id submitter;    /* nil unless a user who has logged in sends it */
	struct slice login;             /* that user's address */
	struct address_owner sender_owner;
	bool is_from_stranger;    /* an inner server passes on a stranger's mail (inner_server.h) */
	bool has_unproven_author; /* From names a domain here, which DMARC does not confirm */
	/* What spam and virus filters have found, for Sieve. */
	uint8_t spam_level;  /* 0: not tested; else 1 plus the percentage */
	uint8_t virus_level; /* 0 (not tested) to 5 */

	/* The priority of the mail in the queue. */
	int priority;
	bool is_rule_priority; /* a rule has set `priority` */
	uint64_t release_us;
	struct slice name;      /* for mail that the server makes; equal names mean the same mail */
	struct uuid cause;      /* as in struct queue_request */
	struct uuid queue_id;   /* if not nil, the mail is queued under this id */
	struct slice forwarder; /* the address of the user who redirects the mail */
	struct account_id script_owner; /* the user whose script sends the mail, or nil */
	/* A refusal could not be reported, so a script's reject keeps the mail. */
	bool cannot_be_refused;
	struct delivery_tracker *tracker; /* may be NULL */

	bool ignores_quota;    /* a full mailbox takes the mail too */
	uint64_t queued_us;    /* when the queue accepted the mail; 0: not from the queue */
	struct uuid stored_id; /* the id in a repository, which replaces a Received id */

	/* delivery_prepare() sets the following members. */
	bool has_received_id;
	uint8_t digest[32]; /* SHA-256 of the content */
	bool is_shared;     /* the content is stored once for all recipients */
	bool is_for_many;   /* like `is_shared`, unless a copy would be stored inline */
	struct shared_content shared;
};

struct delivery_recipient {
	struct slice address;    /* as given */
	struct slice parameters; /* as given */
	struct delivery_target *targets;
	size_t target_count;
	bool is_relayed; /* the address itself is in another domain */
	bool is_partial; /* the address leads to other targets too */
	/* The folder for mail that no script files elsewhere. It is created if it is missing. Empty
	 * means INBOX or Junk. */
	struct slice folder;
	struct slice flags;      /* IMAP flags and keywords for each copy, separated by spaces */
	struct slice route;      /* for other servers; empty: chosen by the domains */
	struct writer writer;    /* for delivery_resolve */
	bool forwarder_has_copy; /* the user who forwards or redirects the mail also stores it */
	bool has_null_sender;    /* the mail has the null sender; for delivery_resolve */
};

/* The address as given, unless it is on another server. */
static inline struct slice delivery_local_address(const struct delivery_recipient *recipient)
{
	return recipient->is_relayed ? SLICE_NONE : recipient->address;
}

/* `copies` is the number of mailboxes that the mail goes to. */
void delivery_prepare(struct delivery_mail *mail, size_t copies);

/* Sets the targets of recipient->address. ERR_NOT_FOUND: there are none. An address in another
 * domain is its own target if `may_relay` is set and sending is on, and ERR_DENIED otherwise. An
 * address that an inbound route takes is its own target for every client. */
MUST_CHECK struct error *delivery_resolve(struct op *op, const struct delivery_service *service,
	bool may_relay, struct delivery_recipient *recipient);

/* The name of the inbound route that leads to the target; empty: it is not on an inner server. */
struct slice delivery_inbound_route(struct op *op, const struct delivery_service *service,
	const struct delivery_target *target);

/* As mailbox_has_room. With a local queue, an account whose home cannot be asked has room. */
MUST_CHECK struct error *delivery_has_room(struct op *op, const struct delivery_service *service,
	struct account_id account, uint64_t size, bool *ret_has_room);

struct delivery_result {
	enum { DELIVERY_STORED, DELIVERY_REDIRECTED, DELIVERY_DISCARDED } kind;
	bool is_retry;   /* an earlier attempt had already delivered the mail */
	char script[64]; /* the script that discarded the mail */
	/* The folders that got the mail, for the mail log. */
	char folders[160];
	bool is_over_limit; /* a daily limit has stopped a redirect or a notification */
	struct uuid message;
};

/* The recipient has one target, which is an account. `once_key` may be empty. ERR_DENIED: a script
 * has rejected the mail. After ERR_UNCERTAIN and the temporary errors, the caller must retry. */
MUST_CHECK struct error *deliver_to_account(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipient,
	struct slice once_key, struct delivery_result *ret_result);

/* Sends the out-of-office reply of a user who forwards the mail without a copy, if one is due. */
MUST_CHECK struct error *deliver_out_of_office(struct op *op,
	const struct delivery_service *service, const struct delivery_mail *mail,
	const struct delivery_recipient *recipient, struct account_id account);

/* Puts mail that the user forwards without a copy into the vault, if the user is on legal hold. */
MUST_CHECK struct error *deliver_to_legal_hold(struct op *op,
	const struct delivery_service *service, const struct delivery_mail *mail,
	const struct delivery_recipient *recipient, struct account_id account);
