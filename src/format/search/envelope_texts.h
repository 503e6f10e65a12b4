#pragma once

/* Decodes a printed ENVELOPE into readable text. Thread-safe. */

#include "base/arena.h"
#include "format/date.h"

/* The first address of a list. For a group, `local` is its name and there is no host. */
struct envelope_address {
	struct slice name; /* UTF-8, decoded */
	struct slice local, host;
};

/* UTF-8, encoded words decoded, addresses as "Name <a@b>, …"; empty for what is not there. */
struct envelope_texts {
	struct slice date; /* as it was written */
	struct slice subject, from, to, cc;
	struct envelope_address first_from, first_to, first_cc;
	bool has_date;
	struct date sent;
};

/* Only the subject, decoded. */
struct slice envelope_subject(struct arena *arena, struct slice printed);

/* Of what format/imap/envelope.h prints. What cannot be read stays empty. */
void envelope_texts_read(
	struct arena *arena, struct slice printed, struct envelope_texts *ret_texts);
