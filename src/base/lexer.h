#pragma once

/* Takes the lexical tokens of RFC 5322 3.2 off the front of a slice. A function that returns false
 * leaves *rest unchanged. */

#include "base/arena.h"

bool lex_take_char(struct slice *rest, char c);
struct slice lex_take_while(struct slice *rest, bool (*accepts)(char c));

/* One comment, with those nested in it. False if there is none or it is not closed. */
bool lex_skip_comment(struct slice *rest);

/* White space and comments. It stops at an unclosed comment. */
void lex_skip_cfws(struct slice *rest);

/* A quoted string, without its quotes and backslashes. False if there is none or it is not
 * closed. */
bool lex_take_quoted(struct arena *arena, struct slice *rest, struct slice *ret_text);

/* Finds the next field of this name in *rest, which begins as one whole field. Some parsers also
 * end a line at a bare CR, so further fields can hide inside it. The value runs to the end. */
bool lex_find_field(struct slice *rest, struct slice name, struct slice *ret_value);
