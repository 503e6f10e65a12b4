#pragma once

/* Writes mail to one folder of a Maildir++ tree. It takes no lock. */

#include "base/hash_map.h"
#include "jobs/migrate/files/maildir_keywords.h"

struct maildir_writer {
	const char *directory;
	struct hash_map present; /* the unique names of the folder's files */
	struct maildir_keywords keywords;
};

/* Creates the folder for `mailbox` below `root` if necessary. INBOX, or NULL, is the root itself.
 * The caller calls maildir_writer_done() even after an error. */
MUST_CHECK struct error *maildir_writer_open(
	struct op *op, struct maildir_writer *writer, const char *root, const char *mailbox);

bool maildir_writer_has(const struct maildir_writer *writer, const char *name);

/* Writes a message atomically. *ret_dropped lists the keywords for which no letter was free. */
MUST_CHECK struct error *maildir_writer_add(struct op *op, struct maildir_writer *writer,
	const char *name, struct slice content, struct slice flags, uint64_t received_us,
	struct slice *ret_dropped);

/* Makes the names of the written files durable. */
MUST_CHECK struct error *maildir_writer_sync(struct op *op, const struct maildir_writer *writer);

void maildir_writer_done(struct maildir_writer *writer);
