#pragma once

/* Cuts ManageSieve's input into commands, and the commands into arguments. It does no I/O. */

#include "base/buf.h"
#include "net/session/session.h"

#define SYNTAX_LINE_MAX KIB(24)
/* A literal up to this size stays in the command's line, so it works before login. A longer literal
 * becomes a body. */
#define SYNTAX_INLINE_MAX KIB(24)
#define SYNTAX_BODY_MAX MIB(1)
#define SYNTAX_ARGUMENTS_MAX 3
#define SYNTAX_MODE_RESPONSE 1

struct syntax_framer {
	enum { IN_LINE, IN_INLINE_LITERAL, IN_BODY, IN_SKIPPED_LITERAL } place;
	uint64_t literal_left;
	size_t text_bytes, bodies;
	bool has_begun;
	enum lane lane;
	unsigned flags;
};

struct frame syntax_feed(void *state, unsigned mode, struct slice input);

struct syntax_word {
	struct slice text;
	bool is_string; /* quoted or a literal; otherwise an atom */
};

struct syntax_command {
	struct syntax_word words[1 + SYNTAX_ARGUMENTS_MAX];
	size_t count;
};

/* `body` is the command's long literal, if it has one. Returns NULL, or what is wrong. */
const char *syntax_parse(struct arena *arena, struct slice line, struct slice body,
	struct syntax_command *ret_command);

/* Appends a quoted string, or a literal if that cannot hold the text. */
void syntax_put_string(struct buf *out, struct slice text);
