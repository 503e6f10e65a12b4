#pragma once

/* Messages: their rows in mailboxes, maps, summaries, locations, the vault and shares. */

#include "storage/schema/keys.h"

/* ---- messages in mailboxes ---- */

#define MAILBOX_MESSAGE_BUCKET_BITS 13

struct mailbox_message {
	uint64_t modseq;
	struct uuid message_id;
	struct uuid blob_id;
	uint16_t flags;
	struct slice keywords; /* bit n: the n-th keyword of the mailbox; little-endian bytes, no
				  trailing 0 */
	uint64_t internal_date_us;
	uint64_t save_date_us;
	uint64_t size;
	uint32_t header_length;
	/* The message's first location in the account, if it was copied or moved here; otherwise
	 * 0. */
	uint32_t first_uidvalidity;
	uint32_t first_uid;
	struct uuid thread_id; /* nil: not assigned yet */
};

extern const struct table mailbox_message_table;
extern const struct row_type mailbox_message_row;

#define MAILBOX_MAP_CHUNK_BITS 16

struct mailbox_map {
	uint64_t as_of;
	struct slice chunk; /* mail/snapshot/map.h */
};

extern const struct table mailbox_map_table;
extern const struct row_type mailbox_map_row;

/* ---- message: its immutable data and its locations ---- */

enum message_row_kind {
	MESSAGE_HOLD = 0, /* a hold on content that belongs to no message, under the content's id */
	MESSAGE_SUMMARY = 1,
	MESSAGE_LOCATION = 2,
	MESSAGE_DELETION = 3,
	/* This kind sorts after the kinds above, so that a scan of those can stop before the
	 * content. */
	MESSAGE_CONTENT = 4,
	MESSAGE_SHARER = 5, /* a copy of a blob_ref row, in the partition of the blob's id */
	MESSAGE_BLOCKS = 6, /* block checksums, in the partition of the blob's id */
};

struct message_summary_columns {
	struct uuid account_id;
	struct uuid blob_id;
	uint64_t size;
	uint32_t header_length;
	struct slice envelope;
	struct slice body;
	struct slice bodystructure;
	uint64_t sent_at; /* the Date field, in seconds since 1970; 0: none */
	struct slice sha256;
	struct slice smtp_envelope; /* mta/envelope/smtp_envelope.h; empty: it came by APPEND */
	uint16_t format;            /* SUMMARY_FORMAT when written; 0: older than this column */
	uint64_t name_hash;         /* hash of the Message-ID, for message_name; 0: none */
	uint8_t has_attachment;
	struct slice details;  /* preview, references and list fields; encrypted like content */
	struct uuid origin_id; /* the message that this one was restored from; nil: none */
};

struct content_hold {
	uint64_t until_us; /* when the hold expires; 0: it lasts until it is released */
	/* The checksum of the content. After a restore it is that of the content's bytes as stored.
	 * It is empty in rows from before feature level 8. */
	struct slice sha256;
};

extern const struct row_type content_hold_row;

struct message_location {
	uint64_t modseq;
};

/* Whether an expunged message is still kept, was restored or was purged. */
enum gone_state { GONE_KEPT = 0, GONE_RESTORED = 1, GONE_PURGED = 2 };

/* The deletion record says where the message was when it was last expunged. It may still have other
 * locations. */

struct message_deletion {
	uint64_t modseq; /* the MODSEQ of the expunge */
	struct uuid account_id;
	struct uuid blob_id;
	struct uuid mailbox_id;
	struct slice path; /* the mailbox's name at the time */
	uint64_t internal_date_us;
	uint16_t flags;
	uint8_t in_vault;      /* the vault was enabled at the time */
	uint8_t state;         /* enum gone_state */
	uint64_t known_modseq; /* if purged: the account's MODSEQ when no location was left */
	struct slice keywords; /* varint-counted names; empty: none */
	uint64_t deleted_us;   /* see deletion_time() */
};

/* A MODSEQ is a time, unless a wrong clock has put the account's MODSEQ into the future. From
 * feature level 7, a deletion then stores its time. That time decides only the deletion's age and
 * the day of its garbage collection candidate. */
static inline uint64_t deletion_time(uint64_t modseq, uint64_t deleted_us)
{
	return deleted_us ? deleted_us : modseq;
}

static inline uint64_t deleted_at(const struct message_deletion *gone)
{
	return deletion_time(gone->modseq, gone->deleted_us);
}

/* The inline content of a small message; see blob/blob_inline.h. */
struct message_content {
	struct slice sha256; /* the checksum of the bytes as stored here */
	struct slice bytes;
};

/* The block checksums of large content; see blob/blob_verified.h. */
struct message_blocks {
	uint64_t size;
	struct slice sums; /* 8 bytes for each block */
};

extern const struct table message_table;
extern const struct row_type message_summary_row, message_location_row, message_deletion_row,
	message_content_row, message_blocks_row;

/* An index of all accounts' messages by Message-ID, for administrators. A row is written and
 * removed with the summary. Partition: message_id_hash. */
struct message_name {
	struct uuid operation_id; /* the operation that stored it; nil: unknown */
};

extern const struct table message_name_table;
extern const struct row_type message_name_row;

/* Which messages of an account have a MESSAGE_DELETION row. Partition: account, period. */
#define VAULT_PERIOD_US (30 * 86400 * UINT64_C(1000000))

struct vault {
	uint64_t modseq;
	uint64_t deleted_us; /* see deletion_time() */
};

extern const struct table vault_table;
extern const struct row_type vault_row;

/* ---- shared_to: the other accounts' mailboxes on which an account has rights. It is used only for
 * listing; the mailbox's ACL decides. Partition: the account, or nil for "anyone". ---- */

struct shared_to {
	uint64_t modseq;
};

extern const struct table shared_to_table;
extern const struct row_type shared_to_row;

/* Keys, each in the arena. */
struct slice key_message_bucket(struct arena *arena, struct mailbox_id mailbox, uint32_t uid);
struct slice key_location(struct arena *arena, struct mailbox_id mailbox, uint32_t uid);
struct slice key_message_names(struct arena *arena, uint64_t name_hash);
/* Returns the number of partitions that may list this hash of a Message-ID: that of
 * key_message_names(), and in an encrypted store also the one from before the encryption. */
size_t keys_message_names(struct arena *arena, uint64_t name_hash, struct slice ret_keys[static 2]);
struct slice key_message_name(
	struct arena *arena, struct account_id account, struct message_id message);
struct slice key_shared_to(struct arena *arena, struct account_id owner, struct mailbox_id mailbox);
struct slice key_vault(struct arena *arena, struct account_id account, uint64_t modseq);
