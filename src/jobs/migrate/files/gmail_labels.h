#pragma once

/* Maps the X-Gmail-Labels field of a Google Takeout mbox to folders and flags. Pure. */

#include "base/buf.h"

#define GMAIL_LABELS_MAX 256

struct gmail_labels {
	const char *folders[GMAIL_LABELS_MAX]; /* at least one */
	size_t folder_count;
	struct slice flags;    /* migrate/flag_list.h */
	bool has_system_label; /* the language of the labels was recognised */
	bool is_incomplete;    /* a label is not a valid mailbox path, or there are too many */
};

/* Returns false unless the separator line `from` is Takeout's. */
bool gmail_labels_read(struct arena *arena, struct slice from, struct slice content,
	struct gmail_labels *ret_labels);
