#pragma once

/* Takes tokens off the front of a slice: the lines, comments and quoted strings of RFC 5322 3.2,
 * which other protocols share. A function that returns false leaves *rest unchanged. Pure, any
 * thread. */

#include "base/buf.h"

bool lex_take_char(struct slice *rest, char c);
struct slice lex_take_while(struct slice *rest, bool (*accepts)(char c));

/* Takes a line with its line break, if it has one. */
struct slice lex_take_line(struct slice *rest);

/* Removes a final LF, and then a final CR. */
struct slice lex_without_line_break(struct slice line);

/* One comment, with those nested in it. False if there is none or it is not closed. */
bool lex_skip_comment(struct slice *rest);

/* White space and comments. It stops at an unclosed comment. */
void lex_skip_cfws(struct slice *rest);

/* Skips white space and comments. An unclosed comment runs to the end. */
void lex_skip_cfws_leniently(struct slice *rest);

/* A quoted string, without its quotes and backslashes. False if there is none or it is not
 * closed. */
bool lex_take_quoted(struct arena *arena, struct slice *rest, struct slice *ret_text);

/* Is the whole text one quoted string? */
bool lex_is_quoted_string(struct slice text);

/* Writes a quoted string. Only quotes and backslashes are escaped, so the caller must keep line
 * breaks out of the text. */
void lex_append_quoted(struct buf *out, struct slice text);

/* Finds the next field of this name in *rest, which begins as one whole field. Some parsers also
 * end a line at a bare CR, so further fields can hide inside it. The value runs to the end. */
bool lex_find_field(struct slice *rest, struct slice name, struct slice *ret_value);
