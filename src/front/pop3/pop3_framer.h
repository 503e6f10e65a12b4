#pragma once

/* Frames POP3 commands, each of which is one line. It does no I/O. */

#include "net/session/line_framer.h"
#include "net/session/session.h"

enum { POP3_MODE_LINE = 1 }; /* a SASL response */

struct pop3_config {
	uint64_t max_line;
	uint64_t idle_timeout_ms;
};
extern struct pop3_config pop3_config;

#define POP3_LINE_MAX KIB(64)

enum pop3_verb_id {
	POP3_VERB_UNKNOWN,
	POP3_VERB_CAPA,
	POP3_VERB_USER,
	POP3_VERB_PASS,
	POP3_VERB_AUTH,
	POP3_VERB_STLS,
	POP3_VERB_STAT,
	POP3_VERB_LIST,
	POP3_VERB_UIDL,
	POP3_VERB_RETR,
	POP3_VERB_TOP,
	POP3_VERB_DELE,
	POP3_VERB_NOOP,
	POP3_VERB_RSET,
	POP3_VERB_QUIT,
	POP3_VERB_COUNT,
};

enum pop3_when { POP3_ANY, POP3_BEFORE, POP3_AFTER }; /* relative to the login */

struct pop3_verb {
	enum pop3_verb_id id;
	struct slice name;
	enum lane lane;
	unsigned flags;
	enum pop3_when when;
};

/* Returns the row for the line's first word, or the row for unknown commands. The arguments are
 * everything after the first space, because a password may contain spaces. */
const struct pop3_verb *pop3_verb_find(struct slice line, struct slice *ret_arguments);

struct frame pop3_feed(void *state, unsigned mode, struct slice input);
