#pragma once

/* Frames a client's bytes into commands (RFC 9051 2.2.1), which are lines with literals. An
 * ordinary literal stays in the command's text, after its `{n}`. The message of an APPEND goes to a
 * spooled body. It runs on the reactor's thread and does no I/O. */

#include "front/imap/imap_registry.h"
#include "net/session/session.h"

enum imap_mode {
	IMAP_MODE_COMMAND,
	IMAP_MODE_LINE, /* DONE, or a response in a SASL exchange */
};

/* The command has the prefix UID. */
#define IMAP_COMMAND_IS_UID COMMAND_FLAG_FIRST_FREE
/* With COMMAND_TOO_BIG: what exceeded its limit was the message of an APPEND. */
#define IMAP_COMMAND_MESSAGE_TOO_BIG (COMMAND_FLAG_FIRST_FREE << 1)

struct imap_limits {
	uint64_t line_bytes;    /* limits a line, and a whole command's text */
	uint64_t message_bytes; /* limits one literal of an APPEND */
	uint64_t append_bytes;  /* limits all literals of an APPEND together */
};
extern struct imap_limits imap_limits;

/* The maximum number of literals in one APPEND, counting messages and CATENATE parts. */
#define IMAP_BODIES_MAX 200

struct imap_framer {
	enum {
		IMAP_FRAMER_LINE,
		IMAP_FRAMER_SAY,     /* a "+" is due */
		IMAP_FRAMER_LITERAL, /* reading a literal into the text */
		IMAP_FRAMER_BODY,    /* reading a literal into a body */
	} state;
	bool is_continued; /* this line continues a command after a literal */
	bool is_too_big;
	bool message_is_too_big;
	bool has_arguments; /* the command's name is followed by an argument */
	bool may_append;    /* a login has been attempted, so APPEND's literals are accepted */
	bool into_body;
	uint64_t text_bytes;   /* the size of this command's text so far */
	uint64_t literal_left; /* the bytes of the current literal that are still to come */
	uint64_t body_bytes;   /* the size of this command's bodies so far */
	unsigned body_count;
	const struct imap_command *row;
	unsigned flags;
};

struct frame imap_framer_feed(void *state, unsigned mode, struct slice input);
