#pragma once

/* Parses a command's arguments (RFC 9051 9). Each function consumes one argument from the front of
 * the text. On a syntax error it fails with ERR_INVALID and sets is_bad, so that the response is
 * BAD instead of NO. It does no I/O. */

#include "base/op.h"
#include "mail/model/uid_set.h"
#include "search/query/page.h"
#include "net/session/spool.h"

/* The maximum nesting of lists. For a search, it counts the levels after nested ORs are
 * flattened. */
#define IMAP_NESTING_MAX 50
/* The maximum length of a list, such as the ranges of a sequence set. */
#define IMAP_ITEMS_MAX 10000

struct command_body;

struct imap_args {
	struct slice tag;
	struct slice rest;
	struct slice line; /* the whole text, to which the bodies' offsets refer */
	const struct command_body *bodies;
	size_t body_count;
	bool is_uid;
	bool is_bad;          /* there was a syntax error */
	bool has_utf8;        /* mailbox names are UTF-8, not modified UTF-7 */
	bool has_fuzzy;       /* FUZZY search is available */
	bool wants_more;      /* set by the handler: call it again when the output has drained */
	void *cursor;         /* the handler's state between those calls */
	struct slice ok_code; /* response code of the tagged OK: "APPENDUID 1 2" */
	struct slice ok_text; /* NULL: "<command> completed" */
	const char *no_text;  /* NULL: the text for the error's kind */
	struct slice no_code; /* overrides the response code of the error's kind */
	uint32_t limited_to;  /* RFC 9738: lower UIDs were skipped; 0: none were */
};

/* Splits off the tag and the command's name. Returns false if the line does not begin with both. */
bool imap_args_begin(struct slice line, struct imap_args *ret_args, struct slice *ret_name);

/* Sets is_bad, and returns the error. */
MUST_CHECK struct error *imap_bad_error(struct op *op, struct imap_args *args, const char *what);
MUST_CHECK static inline struct error *imap_bad(
	struct op *op, struct imap_args *args, const char *what)
{
	return op_error_certain(imap_bad_error(op, args, what));
}

MUST_CHECK struct error *imap_end(struct op *op, struct imap_args *args);
MUST_CHECK struct error *imap_space(struct op *op, struct imap_args *args);
MUST_CHECK struct error *imap_atom(struct op *op, struct imap_args *args, struct slice *ret_atom);
MUST_CHECK struct error *imap_string(struct op *op, struct imap_args *args, struct slice *ret_text);
/* A string, or a literal8 that may hold NULs (RFC 3516 4.4). */
MUST_CHECK struct error *imap_value(struct op *op, struct imap_args *args, struct slice *ret_value);
MUST_CHECK struct error *imap_astring(
	struct op *op, struct imap_args *args, struct slice *ret_text);
/* An astring that may have "%" and "*" without quotes. */
MUST_CHECK struct error *imap_loose_astring(
	struct op *op, struct imap_args *args, struct slice *ret_text);
/* An astring in the forms that Dovecot also accepts in LOGIN: "%", "*" and "\" in an atom, and a
 * backslash before any character of a quoted string. */
MUST_CHECK struct error *imap_login_argument(
	struct op *op, struct imap_args *args, struct slice *ret_text);
MUST_CHECK struct error *imap_u64(struct op *op, struct imap_args *args, uint64_t *ret_number);
MUST_CHECK struct error *imap_u32(struct op *op, struct imap_args *args, uint32_t *ret_number);

/* Parses a mailbox name into a path: UTF-8 in NFC, with INBOX in upper case and no trailing
 * delimiter. */
MUST_CHECK struct error *imap_mailbox(
	struct op *op, struct imap_args *args, struct slice *ret_path);

/* Converts a name that was parsed elsewhere, by the same rules. */
MUST_CHECK struct error *imap_name_to_path(
	struct op *op, struct imap_args *args, struct slice name, struct slice *ret_path);

/* Like imap_mailbox, but allows wildcards. */
MUST_CHECK struct error *imap_list_pattern(
	struct op *op, struct imap_args *args, struct slice *ret_pattern);

/* Consume the character or word if it comes next, and return whether it did. */
bool imap_take_char(struct imap_args *args, char c);
bool imap_take_word(struct imap_args *args, struct slice word);
/* Consumes a space and "(word)", if they come next. */
bool imap_take_list_of(struct imap_args *args, struct slice word);
/* Do a space, "(" and this text come next? Nothing is consumed. */
bool imap_list_follows(const struct imap_args *args, struct slice start);
bool imap_next_is(const struct imap_args *args, char c);
bool imap_at_end(const struct imap_args *args);

/* A list of astrings, "(a b c)". */
struct imap_words {
	struct slice *items;
	size_t count;
};
MUST_CHECK struct error *imap_astring_list(
	struct op *op, struct imap_args *args, struct imap_words *ret_words);

/* A flag list, "(\Seen $x)". With `bare`, the parentheses are optional. */
struct imap_flags {
	uint16_t flags;
	struct slice *keywords;
	size_t keyword_count;
};
MUST_CHECK struct error *imap_flag_list(
	struct op *op, struct imap_args *args, bool bare, struct imap_flags *ret_flags);

/* A sequence set, with `*` unresolved. */
struct imap_sequence {
	struct uid_range *ranges; /* 0 stands for `*`; in the order written */
	size_t count;
	bool is_saved; /* `$`: the last search's result (RFC 5182) */
};
MUST_CHECK struct error *imap_sequence(
	struct op *op, struct imap_args *args, struct imap_sequence *ret_sequence);

/* "1:100", or "-1:-100" from the end: a page of a result (RFC 9394 3.1). */
MUST_CHECK struct error *imap_page_range(
	struct op *op, struct imap_args *args, struct query_page *ret_page);

void imap_page_print(const struct query_page *page, struct buf *out);
