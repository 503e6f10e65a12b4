#pragma once

/* Cuts an SMTP client's bytes into commands. It does no I/O.
 *
 * Only CRLF "." CRLF ends the mail after DATA. Another server may take LF "." LF or CR "." CR for
 * the end, and what follows for commands (SMTP smuggling). Mail with a lone CR or LF is therefore
 * marked, to be refused or repaired. */

#include "mta/envelope/smtp_config.h"
#include "front/smtp/smtp_verb.h"
#include "net/session/line_framer.h"
#include "net/session/session.h"

enum smtp_mode {
	SMTP_MODE_COMMAND = 0,
	SMTP_MODE_LINE, /* a SASL response */
	SMTP_MODE_DATA,
};

enum smtp_frame_flag {
	SMTP_BAD_LINE_END = COMMAND_FLAG_FIRST_FREE, /* a lone CR or LF */
	SMTP_TAKES_CHUNK = COMMAND_FLAG_FIRST_FREE << 1,
	SMTP_BAD_CHUNK_SIZE = COMMAND_FLAG_FIRST_FREE << 2, /* the chunk's end is unknown */
};

enum smtp_data_state {
	DATA_LINE_START,
	DATA_AFTER_DOT,
	DATA_AFTER_DOT_CR,
	DATA_IN_LINE,
	DATA_AFTER_CR,
};

struct smtp_framer {
	struct line_framer line;
	bool has_chunk; /* inside a BDAT chunk */
	uint64_t chunk_left;
	enum smtp_data_state data_state;
	uint64_t size;                /* of this mail or chunk so far */
	unsigned flags;               /* found so far */
	const struct smtp_verb *verb; /* the verb of BDAT */
};

struct frame smtp_feed(void *state, unsigned mode, struct slice input);

/* The hard limit on a command line. */
#define SMTP_LINE_MAX KIB(64)

/* Parses the arguments of "BDAT 1000 LAST" (RFC 3030 2). */
bool smtp_parse_bdat(struct slice arguments, uint64_t *ret_size, bool *ret_is_last);
