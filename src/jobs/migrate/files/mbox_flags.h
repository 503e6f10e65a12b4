#pragma once

/* The header fields in which mail programs keep a message's state inside an mbox file. Pure. */

#include "base/digest.h"
#include "format/mbox.h"

struct mbox_state {
	struct slice flags; /* migrate/flag_list.h */
	bool is_expunged; /* Thunderbird has removed the message, but not yet compacted the file */
};

/* Reads Status, X-Status, X-Keywords and X-Label (Dovecot, UW IMAP, mutt), or Thunderbird's
 * X-Mozilla fields. `from` is the message's separator line. */
struct mbox_state mbox_state_read(struct arena *arena, struct slice from, struct slice content);

/* True for the placeholder in which UW IMAP and Dovecot keep a folder's UIDVALIDITY. */
bool mbox_is_pseudo_message(struct slice content);

/* Computes a SHA-256 that ignores the state fields, and so survives flag changes and moves. */
void mbox_identity(struct slice content, uint8_t ret_digest[static SHA256_SIZE]);

/* Returns the message with `flags` in place of its state fields. `imap_base` is the value for
 * X-IMAPbase, or empty. */
struct slice mbox_with_flags(
	struct arena *arena, struct slice content, struct slice flags, struct slice imap_base);
