#pragma once

/* Arguments of FETCH (RFC 9051 6.4.5). Private to front/imap. */

#include "format/imap/section.h"
#include "front/imap/parse/imap_parser.h"
#include "mail/store/mailbox.h"

#define FETCH_ITEMS_MAX 100

/* The data that an item needs. Each level includes the earlier ones. */
enum fetch_need {
	FETCH_NEEDS_SNAPSHOT, /* already in memory */
	FETCH_NEEDS_ROW,
	FETCH_NEEDS_SUMMARY, /* precomputed when the message arrived */
	FETCH_NEEDS_CONTENT,
};

enum fetch_kind {
	FETCH_UID,
	FETCH_FLAGS,
	FETCH_MODSEQ,
	FETCH_INTERNALDATE,
	FETCH_SAVEDATE,
	FETCH_SIZE,
	FETCH_EMAILID,
	FETCH_THREADID,
	FETCH_ENVELOPE,
	FETCH_BODY,
	FETCH_BODYSTRUCTURE,
	FETCH_SECTION, /* this and the later kinds need the content */
	FETCH_BINARY,
	FETCH_BINARY_SIZE,
	FETCH_PREVIEW,
	FETCH_SNIPPET,
};

struct fetch_item {
	enum fetch_kind kind;
	struct slice label; /* the name in the response; for a section, without `<origin>` */
	struct section section;
	bool has_partial;
	uint32_t offset, length;
	bool is_lazy; /* LAZY: a PREVIEW or SNIPPET only if it is cheap */
};

struct fetch_request {
	struct imap_sequence messages;
	struct fetch_item *items; /* has room for FETCH_ITEMS_MAX */
	size_t item_count;
	enum fetch_need need;
	bool sets_seen;
	bool wants_uid, wants_flags, wants_modseq;
	bool by_uid;
	bool has_changed_since;
	uint64_t changed_since;
	bool wants_vanished;
	struct query_page page;
};

MUST_CHECK struct error *imap_fetch_parse(
	struct op *op, struct imap_args *args, struct fetch_request *ret_request);

/* Parses just an item list, such as "(UID FLAGS)", for NOTIFY and search updates. */
MUST_CHECK struct error *imap_fetch_items(
	struct op *op, struct imap_args *args, struct fetch_request *ret_request);

/* Validates an item list and returns its text, for callers that store it. */
MUST_CHECK struct error *imap_fetch_items_text(
	struct op *op, struct imap_args *args, struct slice *ret_items);

/* Parses the section inside BODY[…], and the closing bracket. */
MUST_CHECK struct error *imap_section(
	struct op *op, struct imap_args *args, struct section *ret_section);

/* ---- imap_fetch_write.c ---- */

struct imap_session;

/* One message of a FETCH. Its data is read from the store only when an item needs it. */
struct fetch_message {
	const struct snapshot *snapshot;
	struct snapshot_message at;
	uint32_t sequence;
	const struct message *row; /* NULL if no item needs it */
	bool seen_changed;         /* this command set \Seen, so FLAGS is reported */
	bool may_leave_backlog;    /* later steps may send the rest of a literal (imap_backlog.h) */
	/* Result: BINARY failed because the part's transfer encoding is unknown. */
	bool has_unknown_encoding;
};

MUST_CHECK struct error *imap_fetch_write(struct op *op, struct imap_session *session,
	const struct fetch_request *request, struct fetch_message *message);
