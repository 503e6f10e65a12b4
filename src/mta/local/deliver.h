#pragma once

/* Resolves a recipient to its targets, and delivers a message to one account. If the mail's topmost
 * Received field has an id, an idempotency key makes a sender's retry store no second copy. Without
 * that id a retry is not recognised, because equal bytes may be two intended mails. */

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
	/* With several data centres, this queue takes the mail that a mailbox cannot take now, even
	 * if sending is off. If it is NULL, the client gets a temporary failure instead. */
	struct queue *local_queue;
	struct filters *filters; /* users/scripts/filters.h; NULL: no scripts run */
	const char *server_name;
	struct sent_counter *sent; /* mta/limits/counter.h; NULL: users have no limit */
	bool records_sent;         /* a webhook subscribes to the event `sent` */
	/* Queues the mail that a Sieve script sends, once its outbox entry is committed. This
	 * callback must be set if `queue` is. */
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
	void *prober; /* the `context` of ask_old_server and ask_inner_server */
	/* Is called before a recipient is refused as unknown. It fails if the store is blank and so
	 * knows no user, and the mail is then deferred. May be NULL. */
	struct error *(*confirm_refusal)(struct op *op, struct engine *engine);
	/* The rules whose drop lists and resolver check mail that a forward, an alias or a script
	 * passes on. These checks also apply to mail that passes no stage of the rules. May be
	 * NULL. */
	struct rules *rules;
};

/* This field names the recipient in mail that is relayed to the old server or an inner server. If
 * the mail comes back, the field reveals the loop. */
#define RELAYED_TO_FIELD "X-Holdfast-Relayed-To"

/* This field marks mail for the old server or an inner server if no local user has written the
 * mail. Its value is the domain in From. See mta/intake/inner_server.h. */
#define STRANGER_FIELD "X-Holdfast-Stranger"

/* This is the first field of mail that a script redirects. */
#define SIEVE_REDIRECTED_FIELD "X-Sieve-Redirected-From"

/* This field marks a redirected copy that a script has edited. The field survives further
 * redirects: a script that deletes it has edited the copy, and so gets the field added again. */
#define SIEVE_EDITED_FIELD "X-Sieve-Edited-By"

/* Reports to a tracked submission which parts of its mail were queued. With sending on, mail that
 * has a tracker always goes through the queue. */
struct delivery_tracker {
	struct uuid submission;
	/* Called after each addition to the queue; rules can split a mail into several. */
	void (*queued)(struct delivery_tracker *tracker, const struct queue_request *request);
};

struct delivery_mail {
	struct slice sender;            /* reverse path as given; empty for <> */
	struct slice sender_parameters; /* of MAIL, as given; part of the idempotency key */
	struct slice received_by_us; /* the header fields that we prepend, with their line breaks */
	struct slice content;        /* every byte as received */
	const char *protocol, *peer; /* for the log */
	uint8_t flags;               /* enum queue_mail_flag */
	struct account_id submitter; /* the logged-in user who sends the mail, or nil */
	struct slice login;          /* the submitter's address */
	struct address_owner sender_owner;
	bool is_from_stranger;    /* an inner server passes on a stranger's mail (inner_server.h) */
	bool has_unproven_author; /* From names a local domain, and DMARC does not confirm it */
	/* What spam and virus filters have found, for Sieve. */
	uint8_t spam_level;  /* 0: not tested; else 1 plus the spam percentage */
	uint8_t virus_level; /* 0 (not tested) to 5 */

	/* The priority of the mail in the queue. */
	int priority;
	bool is_rule_priority; /* a rule has set `priority` */
	uint64_t release_us;
	/* Identifies a mail that the server itself makes, so that the mail is stored once even if
	 * it is made twice. Empty for other mail. */
	struct slice name;
	struct uuid cause;      /* another id under which a trace finds the mail; may be nil */
	struct uuid queue_id;   /* if not nil, the mail is queued under this id */
	struct slice forwarder; /* the address of the user who redirects the mail */
	struct account_id script_owner; /* the user whose script sends the mail, or nil */
	/* No reply or bounce could report a refusal, so a Sieve reject fails and the mail is
	 * delivered. */
	bool cannot_be_refused;
	struct delivery_tracker *tracker; /* may be NULL */

	bool ignores_quota; /* deliver the mail even to a full mailbox */
	uint64_t queued_us; /* when the queue accepted the mail; 0: not from the queue */
	/* If the mail comes from a repository, this is its id there. The idempotency key is then
	 * derived from this id. */
	struct uuid stored_id;
	/* When a mail from a repository first arrived, so that scripts do not pass it to a domain's
	 * next owner. It is 0 for other mail, which needs no such check. */
	uint64_t arrived_us;

	/* delivery_prepare() sets the following members. */
	bool has_received_id;
	uint8_t digest[32]; /* SHA-256 of the content or `stored_id`; only with has_received_id */
	bool is_shared;     /* the content is stored once for all recipients */
	/* The mail has many recipients, so its content is shared too, unless a copy is small enough
	 * to be stored inline. */
	bool has_many_recipients;
	struct shared_content shared;
};

struct delivery_recipient {
	struct slice address;    /* as given in RCPT */
	struct slice parameters; /* of RCPT, as given */
	struct delivery_target *targets;
	size_t target_count;
	bool is_relayed; /* the address itself is in another domain */
	bool is_partial; /* `targets` has only some of the address's targets */
	/* The folder for mail that no script files elsewhere. It is created if it is missing. Empty
	 * means INBOX or Junk. */
	struct slice folder;
	struct slice flags;      /* IMAP flags and keywords for each copy, separated by spaces */
	struct slice route;      /* the outbound route's name; empty: the domains select it */
	struct writer writer;    /* who sends the mail; an input of delivery_resolve() */
	bool forwarder_has_copy; /* the user who forwards or redirects the mail also stores it */
	bool has_null_sender;    /* MAIL FROM is <>; an input of delivery_resolve() */
};

/* Returns the recipient's address as given, or an empty slice if it is on another server. */
static inline struct slice delivery_local_address(const struct delivery_recipient *recipient)
{
	return recipient->is_relayed ? SLICE_NONE : recipient->address;
}

/* Computes the mail's digest, and decides whether its content is shared. `copies` is the number of
 * mailboxes that the mail goes to. */
void delivery_prepare(struct delivery_mail *mail, size_t copies);

/* Resolves recipient->address, and sets recipient->targets. ERR_NOT_FOUND: the address has no
 * target. An address in another domain becomes its own target if `may_relay` is set and sending is
 * on; otherwise the call fails with ERR_DENIED. An address that an inbound route covers becomes its
 * own target even without `may_relay`. */
MUST_CHECK struct error *delivery_resolve(struct op *op, const struct delivery_service *service,
	bool may_relay, struct delivery_recipient *recipient);

/* Returns the name of the inbound route that leads to the target, or an empty slice if the target
 * is not on an inner server. */
struct slice delivery_inbound_route(struct op *op, const struct delivery_service *service,
	const struct delivery_target *target);

/* Would `size` more bytes fit into the account's quota? With a local queue, an account whose home
 * is unreachable is assumed to have room. */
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

/* Delivers the mail to the recipient's only target, which must be an account. `once_key` is the
 * idempotency key, and may be empty. ERR_DENIED: a script has rejected the mail. After
 * ERR_UNCERTAIN or a temporary error, the caller must retry. */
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
