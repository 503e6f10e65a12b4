#pragma once

/* The vault lists and restores deleted mail while its content is still kept. A message is in the
 * vault if it was expunged while the vault was on, is in no mailbox, and has not been restored,
 * purged or collected. Any thread may call; results are allocated in the operation's arena. */

#include "mail/store/mailbox.h"

struct vault_message {
	struct message_id id;
	struct blob_id blob;
	uint64_t modseq;     /* the MODSEQ of the deletion, by which the vault is ordered */
	uint64_t deleted_us; /* microseconds since 1970 */
	struct slice path;   /* its mailbox's name at the time of deletion */
	uint64_t internal_date_us;
	uint16_t flags;
	uint64_t size; /* octets */
	struct slice envelope;
	struct slice smtp_envelope;
	bool is_unreadable; /* in a listing: the content was needed, but is damaged or missing */
};

enum vault_field {
	VAULT_ANYWHERE,
	VAULT_SUBJECT,
	VAULT_FROM,
	VAULT_TO,   /* the To and Cc fields */
	VAULT_DATE, /* the Date field, both as written and in the form 2026-01-31 */
	VAULT_TEXT, /* all header fields and text parts; this reads the content */
};

struct vault_term {
	enum vault_field field;
	struct slice folded; /* the words, folded by utf8_fold() */
};

/* Parses "subject:words", "from:", "to:", "date:", "text:", or words that may be anywhere. */
struct vault_term vault_term_parse(struct arena *arena, struct slice text);

enum term_verdict { TERMS_DIFFER, TERMS_MATCH, TERMS_NEED_CONTENT };

/* Compares any message with the terms, which must all match. `content` is NULL if it has not been
 * read, and only then can the result be TERMS_NEED_CONTENT. */
enum term_verdict vault_terms_compare(struct arena *arena, const struct vault_term *terms,
	size_t count, struct slice envelope, const struct slice *content);

struct vault_filter {
	uint64_t since_us;              /* deleted at or after this time */
	uint64_t until_us;              /* deleted before this time; 0: no limit */
	uint64_t until_modseq;          /* deleted before this MODSEQ; 0: no limit */
	struct slice path;              /* the mailbox it was deleted from; empty: any */
	const struct vault_term *terms; /* all must match, ignoring case */
	size_t term_count;
	size_t limit;
	bool hides_recalled; /* see recall.h */
	/* Set `is_paged` to list the whole vault page by page. A page starts after the deletion
	 * that `after_modseq` and `after` name. For the first page, `after_modseq` is 0. */
	bool is_paged;
	uint64_t after_modseq;
	struct message_id after;
};

/* Makes the filter exclude exactly the messages that are deleted from now on. */
MUST_CHECK struct error *vault_filter_end_now(struct op *op, struct mail_store *store,
	struct account_id account, struct vault_filter *filter);

/* Lists the vault, most recently deleted first. A message that cannot be compared with the terms is
 * included, as unreadable. *ret_has_more is set if there are more messages beyond the limit.
 * ERR_NOT_FOUND: no such account. */
MUST_CHECK struct error *vault_list(struct op *op, struct mail_store *store,
	struct account_id account, const struct vault_filter *filter,
	struct vault_message **ret_messages, size_t *ret_count, bool *ret_has_more);

struct vault_visitor {
	/* The message, and what the callback allocates in the operation's arena, are freed on
	 * return. */
	struct error *(*visit)(struct op *op, void *context, const struct vault_message *message);
	void *context;
	bool skips_repair;  /* the vault's rows are not verified against the log first */
	bool reads_content; /* the visitor reads each message's content, so it is read ahead */
};

/* As vault_list() without the filter's limit, but only one message is in memory at a time. */
MUST_CHECK struct error *vault_each(struct op *op, struct mail_store *store,
	struct account_id account, const struct vault_filter *filter,
	const struct vault_visitor *visitor);

/* ERR_NOT_FOUND: the message is not in this account's vault. */
MUST_CHECK struct error *vault_get(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, struct vault_message *ret_message);

/* As vault_get(), for a message that the caller expects to find. If its rows show no deletion, this
 * first repairs them from the log. Restore and purge do the same. */
MUST_CHECK struct error *vault_find(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, struct vault_message *ret_message);

/* Reads the whole message. ERR_NOT_FOUND: garbage collection has removed it. */
MUST_CHECK struct error *vault_content(struct op *op, struct mail_store *store,
	const struct vault_message *message, struct slice *ret_bytes);

/* Returns true if `err`, from reading the message's content, indicates damage that garbage
 * collection cannot explain. */
bool vault_content_is_lost(const struct vault_message *message, const struct error *err);

/* Takes a message out of the vault because the account has an intact copy of it. Nothing happens if
 * the message is not in the vault. */
MUST_CHECK struct error *vault_mark_replaced(
	struct op *op, struct mail_store *store, struct account_id account, struct message_id id);

/* Appends the message to a mailbox of `target`, which is created if necessary. The message keeps
 * its date, its keywords and all flags but \Deleted. The content is stored again, because the
 * original may be collected at any moment. A retry after ERR_UNCERTAIN creates no duplicate. An
 * empty `path` means the mailbox that the message was deleted from. ERR_NOT_FOUND and ERR_LIMIT are
 * as for vault_get() and mailbox_append(). ERR_DENIED: it was recalled, and the actor is no
 * administrator. */
MUST_CHECK struct error *vault_restore(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, struct account_id target,
	struct slice path, struct append_result *ret_result);

/* Lets garbage collection remove the message without waiting for the grace period;
 * content.purge_after still applies. ERR_NOT_FOUND: as for vault_get(). ERR_DENIED: the account is
 * on legal hold. ERR_UNCERTAIN: the purge may be committed; if so, it will be finished unless a
 * legal hold comes first. */
MUST_CHECK struct error *vault_purge(
	struct op *op, struct mail_store *store, struct account_id account, struct message_id id);
