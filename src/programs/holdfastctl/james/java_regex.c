/* Translates the part of Java's regular expressions that POSIX has too. */

#include "programs/holdfastctl/james/pipeline.h"

static const char *class_members(char letter)
{
	return letter == 'd' ? "0-9" : letter == 'w' ? "0-9A-Za-z_" : NULL;
}

static bool is_punctuation(char c)
{
	return c > ' ' && c < 0x7f && !ascii_is_alpha(c) && !ascii_is_digit(c);
}

/* Copies a class from its "[", and returns its "]". A backslash is no escape in POSIX's classes. */
static const char *copy_class(struct buf *out, const char *c)
{
	bool has_dash = false;
	buf_append_char(out, *c++);
	if (*c == '^')
		buf_append_char(out, *c++);
	if (*c == ']' || *c == ':' || *c == '=')
		return NULL;
	for (; *c != ']'; c++) {
		if (!*c || *c == '[' || (*c == '&' && c[1] == '&'))
			return NULL;
		const bool is_escaped = *c == '\\';
		c += is_escaped;
		if (*c == '-' && (is_escaped ? c[1] != '-' : c[1] == ']'))
			has_dash = true;
		else if (is_escaped && class_members(*c) && (c[1] != '-' || c[2] == ']'))
			buf_printf(out, "%s", class_members(*c));
		else if (!is_escaped || (is_punctuation(*c) && !strchr("[]^\\-", *c)))
			buf_append_char(out, *c);
		else
			return NULL;
	}
	buf_printf(out, "%s]", has_dash ? "-" : "");
	return c;
}

const char *java_regex(struct draft *d, const char *java, bool *ret_ignores_case)
{
	struct buf out = buf_in(&d->op->arena);
	bool follows_repeat = false;
	int depth = 0;
	*ret_ignores_case = strncmp(java, "(?i)", 4) == 0;
	/* An expression that is not ASCII is refused, because Java ignores case only within
	 * ASCII. */
	if (!*java || !slice_is_ascii(slice_from_cstr(java)))
		return NULL;
	for (const char *c = java + (*ret_ignores_case ? 4 : 0); *c; c++) {
		const bool was_repeat = follows_repeat;
		follows_repeat = strchr("*+?}", *c);
		depth += (*c == '(') - (*c == ')');
		/* The "?" of a reluctant repetition is dropped, because it does not change whether
		 * a whole text matches. A possessive repetition does, and is refused. */
		if (was_repeat && *c == '?')
			continue;
		if (depth < 0 || (was_repeat && strchr("*+{", *c)))
			return NULL;
		if (*c == '[') {
			c = copy_class(&out, c);
			if (!c)
				return NULL;
		} else if (*c == '(' && c[1] == '?') {
			if (c[2] != ':')
				return NULL;
			buf_append_char(&out, '(');
			c += 2;
		} else if (*c != '\\') {
			buf_append_char(&out, *c);
		} else if (class_members(*++c)) {
			buf_printf(&out, "[%s]", class_members(*c));
		} else if (is_punctuation(*c)) {
			buf_printf(&out, "%s%c", strchr(".[]{}()*+?|^$\\", *c) ? "\\" : "", *c);
		} else {
			return NULL;
		}
	}
	return depth || !out.len
		       ? NULL
		       : draft_text(d, "^(" SLICE_FMT ")$", SLICE_ARG(buf_as_slice(&out)));
}
