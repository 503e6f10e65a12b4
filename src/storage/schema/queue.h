#pragma once

/* The mail queue: queued mail, its index by due time, shard leases, and delivery history. */

#include "storage/schema/keys.h"
#include "storage/schema/tenant_ref.h"
#include "storage/schema/address_owner.h"

/* ---- queue_mail. Partition: the mail's id. Rows are only ever read by their exact keys. ---- */

enum queue_row_kind { QUEUE_ENVELOPE = 0, QUEUE_CONTENT = 1, QUEUE_GROUP = 2, QUEUE_CONTROL = 3 };

enum queue_mail_flag {
	QUEUE_IS_UTF8 = 1,
	QUEUE_IS_BINARY = 2,
	QUEUE_REQUIRES_TLS = 4,
	QUEUE_MAY_SIGN = 8, /* the mail comes from a user, a trusted network or the server */
	QUEUE_IS_JUNK = 16,
	/* The From field names one of our domains or their subdomains, and does not pass DMARC. */
	QUEUE_HAS_FORGED_AUTHOR = 32,
	/* SPF fails, and no DKIM signature that is aligned with the envelope sender passes. */
	QUEUE_HAS_FORGED_SENDER = 64,
	/* Released from a repository, so the send stage does not store it again. */
	QUEUE_IS_RELEASED = 128,
};

/* The envelope never changes. The mail is in the queue from the moment that this row exists. */
struct queue_envelope {
	struct slice sender;     /* empty for <> */
	struct slice parameters; /* the parameters of the MAIL command, as given */
	uint8_t flags;
	uint8_t priority; /* MT-PRIORITY plus QUEUE_PRIORITY_NORMAL */
	uint64_t accepted_us;
	uint64_t release_us; /* FUTURERELEASE; 0: at once */
	uint64_t size;
	struct uuid content_id; /* in the content store; nil: the content is in a row */
	uint32_t group_count;
	uint32_t shard;
	struct slice datacenter;
	uint8_t spam_level, virus_level; /* as in struct delivery_mail */
	struct uuid submission; /* the mail's tracking record (mta/tracking/records.h); nil: none */
	struct uuid submitter;  /* who submitted it, or whose script sent it; nil: nobody */
	struct slice login;     /* the address of the user who submitted it; from feature level 2 */
	uint8_t is_user_priority;       /* that user chose `priority`; from feature level 5 */
	struct tenant_ref login_tenant; /* from feature level 6 */
	struct uuid sender_tenant;      /* also from feature level 6; nil: the sender is not ours */
	/* For mail from a repository: when it first arrived, from feature level 9. Otherwise 0. */
	uint64_t arrived_us;
};

#define QUEUE_PRIORITY_NORMAL 9

struct queue_content {
	struct slice bytes; /* encrypted with the content keys, if there are any */
};

enum queue_state { QUEUE_PENDING, QUEUE_DELIVERED, QUEUE_FAILED, QUEUE_DELETED };

/* Why an earlier attempt may already have delivered the mail. */
enum queue_doubt {
	DOUBT_NONE,
	DOUBT_LOST_REPLY,
	DOUBT_UNRECORDED, /* the node stopped or stalled before it recorded the reply */
	DOUBT_RESTORE,
	DOUBT_FAILOVER, /* the mail was taken over from the queue of a lost data centre */
	DOUBT_COUNT,
};

/* The work that is pending for a recipient's state, besides the report to the sender: running the
 * result rules, and publishing the event. */
enum queue_pending_work { PENDING_RULES = 1, PENDING_EVENT = 2 };

/* Lists of these are stored in a group and in an event. */
struct queue_recipient {
	struct slice address;
	struct slice original;   /* as given in RCPT, before rewriting */
	struct slice parameters; /* the parameters of the RCPT command, as given */
	struct uuid account;     /* nil: the recipient is not local */
	struct slice once_key;   /* the idempotency key, for a local recipient */
	uint8_t state;           /* enum queue_state */
	uint8_t owes_report;     /* the sender has not yet been notified of `state` */
	uint8_t was_warned;
	uint8_t doubt; /* enum queue_doubt */
	/* The result of the last attempt. */
	struct slice status; /* RFC 3463 */
	struct slice reply;
	struct slice peer;
	uint8_t is_peer_reply;
	uint8_t peer_takes_dsn;
	struct slice folder; /* as in struct delivery_recipient */
	struct slice flags;  /* as in struct delivery_recipient; from feature level 4 */
	uint8_t debts;       /* enum queue_pending_work; from feature level 4 */
	/* The tenants of `original` and `address`; nil outside this server. From feature level 6.
	 */
	struct uuid original_tenant, tenant;
	/* The user who forwards the mail also gets a copy of it; from feature level 9. */
	uint64_t forwarder_has_copy;
	struct address_owner owner; /* the owner of `address`; not stored */
};

/* A group of recipients whose delivery is attempted together. Only the node that owns the shard
 * writes the row. */
struct queue_group {
	struct slice sender; /* the sender used in MAIL FROM; a forward rewrites it */
	struct slice header; /* fields to put before the content */
	struct slice recipients;
	uint64_t due_us; /* when delivery is due, in shard time; the index entry has this time */
	uint64_t attempt_us; /* due_us in wall-clock time, for display */
	uint32_t attempts;
	uint32_t events;
	uint64_t control_version; /* the version of the last control row that was acted on */
	uint8_t is_sending;       /* the end of the data may have been sent */
	struct slice route;       /* chosen by a rule; empty: none */
	uint64_t epoch;           /* the lease epoch of the shard owner that wrote the row */
	/* The number of times that a node crashed while it worked on this group. It is raised
	 * before a retry begins. */
	uint8_t crashes;
	/* The user whose forward or script sends the mail to other domains; nil: none. */
	struct uuid forwarder;
	struct slice forwarder_address;
	/* From feature level 5 on. */
	struct slice via; /* the alias, forward or script's owner that passes the mail on, if any */
	struct slice flow;    /* the group's key for round-robin scheduling; empty: the sender */
	uint8_t is_suspended; /* the mail is held because its tenant is suspended */
	struct tenant_ref owner_tenant; /* the tenant of queue_item_owner(); from feature level 6 */
};

enum queue_order { ORDER_NONE, ORDER_HOLD, ORDER_DELETE, ORDER_BOUNCE };

/* RESTORED_AND_HELD: the mail is held for another reason besides the restore, so a release of all
 * mail does not release it. */
enum queue_restored { RESTORED = 1, RESTORED_AND_HELD };

/* What an administrator has ordered for a group. The shard's owner never writes it. */
struct queue_control {
	uint8_t order;       /* enum queue_order */
	uint8_t is_restored; /* 0, or enum queue_restored */
	/* Recipients with another order: for each, the address as a slice and one byte. */
	struct slice exceptions;
	uint8_t is_for_login; /* the mail is held only because its submitter is disabled */
	struct uuid held_by; /* the tenant that set the hold and may end it; from feature level 6 */
};

extern const struct table queue_mail_table;
extern const struct row_type queue_envelope_row, queue_content_row, queue_group_row,
	queue_recipient_row, queue_control_row;

/* ---- queue_slot. Partition: shard, minute of shard time, data centre. ---- */

#define QUEUE_SLOT_US (60 * UINT64_C(1000000))

/* Key: due time, mail, group. An entry is never changed, and is deleted only with its whole slot.
 * The columns are what the scheduler needs before it reads the mail. */
struct queue_entry {
	struct slice sender;
	struct slice recipient; /* any one recipient of the group; empty if they are local */
	uint8_t priority;
	uint64_t started_in; /* the lease epoch in which delivery began without a scan; 0: none */
	uint64_t written_us; /* shard time of the rescheduling that wrote it; 0: none */
	struct slice route;  /* the group's route */
	struct slice flow;
	uint8_t is_user_priority;
};

extern const struct table queue_slot_table;
extern const struct row_type queue_entry_row;

/* ---- queue_shard. Partition: shard, data centre. Shards are numbered from 0 without gaps. ---- */

struct queue_shard {
	uint64_t revision;
	struct uuid owner; /* one run of one process; nil: released */
	struct slice owner_name;
	uint64_t epoch;        /* grows with each acquisition */
	uint64_t renewals;     /* grows with each write by an owner */
	uint64_t clock_us;     /* shard time at that write */
	uint64_t wall_us;      /* wall-clock time at that write */
	uint32_t low;          /* no unfinished entry is in an earlier slot */
	uint32_t dropped;      /* earlier slots are deleted */
	uint8_t is_empty;      /* the shard was empty when its owner released it */
	struct slice commands; /* administrators' commands for the shard's owner */
};

extern const struct table queue_shard_table;
extern const struct row_type queue_shard_row;

/* ---- queue_event. Partition: a mail's id, or another name that links to it. ---- */

enum queue_event_kind { QUEUE_EVENT = 0, QUEUE_LINK = 1 };

struct queue_event {
	uint64_t at_us;
	struct slice node;
	uint32_t attempt;
	struct slice tls;
	struct slice recipients;
	struct slice login; /* the envelope's `login` */
};

struct queue_link {
	uint8_t unused; /* a row needs one column */
};

extern const struct table queue_event_table;
extern const struct row_type queue_event_row, queue_link_row;

/* Keys, each in the arena. */
struct slice key_queue_group(struct arena *arena, enum queue_row_kind kind, uint32_t group);
struct slice key_queue_shard(struct arena *arena, uint32_t shard, struct slice datacenter);
struct slice key_queue_slot(
	struct arena *arena, uint32_t shard, uint32_t slot, struct slice datacenter);
struct slice key_queue_entry(
	struct arena *arena, uint64_t due_us, struct uuid mail, uint32_t group);
struct slice key_queue_event(struct arena *arena, uint32_t group, uint32_t number);
