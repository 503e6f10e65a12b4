#pragma once

/* An account's partition, its log, and idempotency keys. */

#include "storage/schema/keys.h"

/* ---- account: the partition that a commit writes. It holds all data whose changes must be ordered
 * within the account. ---- */

/* The current data_version. At 1, every message has a thread id and is in the date listing. */
#define ACCOUNT_DATA_VERSION 1

struct account_static {
	uint64_t modseq;  /* hybrid clock, microseconds: max(now, last + 1) */
	uint32_t epoch;   /* a CAS compares modseq and epoch */
	uint64_t applied; /* all projections are written up to here */
	uint64_t trimmed; /* log rows up to here have moved to account_log */
	uint64_t mapped;  /* mailbox_map is written up to here */
	uint64_t used_bytes;
	uint32_t used_count;
	uint32_t uidvalidity_last;
	uint32_t segment;         /* the current segment of account_log */
	uint32_t segment_entries; /* the number of log rows moved into that segment */
	struct slice address;     /* the owner's address */
	uint64_t oldest_change;   /* changes up to here are no longer listed one by one */
	struct slice home;        /* the home data centre; empty: any */
	uint8_t is_given_nothing; /* no ACL of another account has ever named this account */
	struct slice
		date_periods; /* the partitions of message_date: mail/store/messages/by_date.h */
	uint8_t data_version; /* 0: the upgrade task has yet to finish this account */
	/* The remaining fields are used with several data centres: docs/design/data-centres.md. */
	uint64_t checkpoint; /* account_copy holds the account as of this MODSEQ */
	uint64_t orders;     /* sites_digest() on the node that made the last commit */
	/* If not 0, a move has closed this epoch, and the value is 1 + the number of the next
	 * epoch's data centre. */
	uint8_t moved_to;
	uint8_t is_closed;  /* a later generation has replaced this one */
	struct slice merge; /* the position of the last pass: mail/merge/pass.c */
	/* For mail from another server: mail/store/folders/kept.h, mail/store/account/mover.h. */
	struct slice kept_uidvalidities; /* u32 each, ascending: plan_take_uidvalidity skips them */
	struct uuid mover;               /* not nil: only this operation may change the mail */
};

enum account_row_kind {
	ACCOUNT_MAILBOX = 1,
	ACCOUNT_LOG = 2,
	ACCOUNT_INTENT = 3,
	ACCOUNT_SUBSCRIPTION = 4,
	ACCOUNT_ANNOTATION = 5
};

struct account_mailbox {
	struct slice path; /* NFC, hierarchy delimiter '/' */
	uint32_t uidvalidity;
	uint32_t uidnext;
	uint64_t highest_modseq;
	uint32_t messages;
	uint32_t unseen;
	uint32_t deleted;
	uint64_t bytes;
	uint64_t deleted_bytes;
	struct slice keywords; /* varint-counted names; a name's index is its bit */
	uint32_t special_use;
	uint64_t created_modseq;
	uint64_t deleted_modseq;           /* not 0: removed; its contents are being cleaned up */
	struct slice acl;                  /* other users' rights: mail/store/folders/acl.h */
	struct slice former_uidvalidities; /* mail/store/folders/uidvalidity.h */
	/* The remaining fields are zero unless the mailbox began with another server's UIDs:
	 * mail/store/folders/kept.h. */

	/* UIDLs use this value, which is unique in the account, instead of the kept UIDVALIDITY. */
	uint32_t uidl_validity;
	uint8_t is_uidvalidity_shared; /* another folder has or had the same UIDVALIDITY */
	uint32_t reserved_uids;        /* the other server has assigned the UIDs below this one */
	uint64_t foreign_modseq;       /* clients may have that server's MODSEQs up to here */
	struct slice uid_gaps;         /* mail/model/uid_gaps.h */
};

struct account_log {
	struct uuid operation_id;
	uint64_t previous; /* MODSEQ of the previous log row, which reveals gaps */
	struct slice once_key;
	struct slice entry;        /* mail/model/log_entry.h */
	uint8_t has_local_content; /* the row's content may be in only one data centre */
};

struct account_intent {
	uint8_t kind;
	struct slice detail;
};

struct account_subscription {
	uint64_t modseq;
};

/* Metadata (RFC 5464) of a mailbox or, under the nil id, of the account. For another account's
 * mailbox, it is this account's private annotation. */
struct account_annotation {
	uint64_t modseq;
	struct slice value;
};

extern const struct table account_table;
extern const struct row_type account_static_row, account_mailbox_row, account_log_row,
	account_intent_row, account_subscription_row, account_annotation_row;

/* The log rows trimmed from `account`, immutable. */
extern const struct table account_log_table;

/* ---- once: idempotency keys, which show that a delivery was already made ---- */

struct once {
	struct uuid operation_id;
	uint8_t released; /* the key was released, as by `import forget`, and no longer counts */
	uint64_t modseq;
	struct uuid mailbox_id;
	uint32_t uid;
	uint32_t uidvalidity;
	struct uuid message_id;
};

extern const struct table idempotency_table;
extern const struct row_type idempotency_row;

/* Keys, each in the arena. */
struct slice key_account(struct arena *arena, struct account_id account, uint32_t epoch);
struct slice key_account_row(struct arena *arena, enum account_row_kind kind, struct slice id);
struct slice key_annotation(struct arena *arena, struct mailbox_id mailbox, struct slice name);
struct slice key_account_log(struct arena *arena, uint64_t modseq);
struct slice key_log_segment(struct arena *arena, struct account_id account, uint32_t segment);
struct slice key_idempotency(struct arena *arena, struct account_id account, struct slice once_key);
