#pragma once

/* Metadata of mailboxes and of the server (RFC 5464, RFC 9590). Private to front/imap. */

#include "users/access/metadata.h"
#include "front/imap/parse/imap_parser.h"
#include "mail/store/mailbox.h"

/* The limit on entry names in one command. */
#define METADATA_NAMES_MAX 1000

enum metadata_depth { METADATA_DEPTH_0, METADATA_DEPTH_1, METADATA_DEPTH_INFINITY };

struct getmetadata {
	struct slice path; /* empty: the server */
	bool has_max_size;
	uint64_t max_size;
	enum metadata_depth depth;
	struct imap_words names; /* in lower case */
};

struct setmetadata {
	struct slice path;
	struct metadata_entry *entries; /* names in lower case; NIL removes an entry */
	size_t count;
};

/* Both parse from the space before the arguments to the end of the command. */
MUST_CHECK struct error *imap_getmetadata_parse(
	struct op *op, struct imap_args *args, struct getmetadata *ret_request);
MUST_CHECK struct error *imap_setmetadata_parse(
	struct op *op, struct imap_args *args, struct setmetadata *ret_request);

/* Parses "(/private/comment /shared/comment)", or a single name. */
MUST_CHECK struct error *imap_metadata_names(
	struct op *op, struct imap_args *args, struct imap_words *ret_names);

/* ---- imap_metadata.c ---- */

struct imap_session;

/* The server's /shared/admin (RFC 5464 6.2.2) and /shared/comment. */
extern const char *imap_server_admin, *imap_server_comment;

/* Writes "* METADATA mailbox (…)" with the named entries' values, and NIL for missing ones. */
void imap_metadata_write(struct op *op, struct imap_session *session,
	const struct access_metadata *metadata, const struct access_mailbox *mailbox,
	const struct mailbox_status *status, const struct imap_words *names);

/* Reports other sessions' metadata changes, if the client has asked for them. */
MUST_CHECK struct error *imap_metadata_report(struct op *op, struct imap_session *session);
