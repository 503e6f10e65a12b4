#pragma once

/* Reads a tree of Maildir folders or mbox files. Every entry in the tree is passed on as mail,
 * reported as skipped, or known to be bookkeeping. Import and verification share these readers. */

#include "base/op.h"
#include "format/mbox.h"

/* The maximum size of a decompressed file. */
#define UNPACKED_MESSAGE_MAX MIB(256)
#define UNPACKED_MBOX_MAX MIB(1024)

/* The maximum depth of directories. A mailbox path cannot have more levels. */
#define FILE_SOURCE_DEPTH_MAX 32

struct file_source {
	bool is_mbox;
	const char *path;
	const char *into; /* the parent of all folders, or NULL */
	enum mbox_format format;
	const char *uidl_format; /* not NULL: UIDs are kept; see dovecot_uidlist.h */
};

/* A message in a file. The members are valid only during the visitor's call. */
struct file_message {
	const char *where;  /* for reports: the file, and the position in an mbox */
	struct slice name;  /* with the content, identifies the message in its folder */
	const char *folder; /* the destination */
	struct slice content;
	struct slice flags;   /* migrate/flag_list.h */
	uint64_t received_us; /* 0: unknown */
	uint32_t uid;         /* the UID to keep; 0: none */
	struct slice uidl;    /* the POP3 UIDL; set only with a UID */
};

/* An error from a callback ends the reading. */
struct file_visitor {
	struct error *(*message)(struct op *op, void *context, const struct file_message *message);
	struct error *(*empty_folder)(struct op *op, void *context, const char *folder);
	/* Reports mail, or part of its state, that cannot be imported. */
	void (*skipped)(void *context, const char *what, const char *why);
	/* Reports something that the operator should know, although no mail is lost. */
	void (*notice)(void *context, const char *what, const char *text);
	void *context;
	/* Is called before and after the messages of a folder whose UIDs are kept. May be NULL. */
	struct error *(*uids)(struct op *op, void *context, const char *folder,
		uint32_t uidvalidity, uint32_t uidnext, bool is_complete);
};

/* Both readers fail if source->path itself is unreadable or of the wrong kind. */
MUST_CHECK struct error *maildir_read(
	struct op *op, const struct file_source *source, const struct file_visitor *visitor);
MUST_CHECK struct error *mbox_read(
	struct op *op, const struct file_source *source, const struct file_visitor *visitor);

MUST_CHECK static inline struct error *file_source_read(
	struct op *op, const struct file_source *source, const struct file_visitor *visitor)
{
	return (source->is_mbox ? mbox_read : maildir_read)(op, source, visitor);
}
