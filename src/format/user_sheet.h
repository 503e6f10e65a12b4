#pragma once

/* A list of users and aliases, as a spreadsheet or a database client saves it. Its header row names
 * the columns. Pure. */

#include "base/op.h"

#define USER_SHEET_BYTES_MAX MIB(16)
#define USER_SHEET_ROWS_MAX 100000

struct sheet_row {
	size_t line;
	struct error *err; /* this row's error; only the address and name are then valid */
	struct slice address, name;
	struct slice password, hash;
	struct slice invite_to; /* where an invitation is mailed */
	struct slice aliases;   /* a user's aliases; see user_sheet_next_address */
	struct slice targets;   /* a list like `aliases`; if not empty, the row is an alias */
	struct slice proxies;   /* for user_sheet_next_proxy */
	struct slice dropped;   /* targets that are no addresses, for a warning */
	uint64_t quota_bytes;
	bool is_disabled;
};

struct user_sheet {
	struct sheet_row *rows;
	size_t count;
	struct slice *ignored; /* the titles of columns that are not read */
	size_t ignored_count;
	bool has_hashes; /* there is a column for password hashes */
	bool is_postfix; /* a row may map a user or a whole domain, as in virtual(5) */
	bool is_charset_guessed;
};

/* The result is in the operation's arena. ERR_INVALID: the file as a whole cannot be read. */
MUST_CHECK struct error *user_sheet_parse(
	struct op *op, struct slice bytes, struct user_sheet *ret_sheet);
/* Decodes the bytes to text and initialises an empty sheet. This is the first step of
 * user_sheet_parse(), which the parsers of other formats share. */
MUST_CHECK struct error *user_sheet_decode(
	struct op *op, struct slice bytes, struct user_sheet *ret_sheet, struct slice *ret_text);
/* Does the text, as base/text_file.h returns it, have the header row of a user sheet? */
bool user_sheet_is_recognised(struct op *op, struct slice text);
/* Takes the first address off a cell that lists several. */
bool user_sheet_next_address(struct slice *rest, struct slice *ret_address);

/* Takes the next mail address from Microsoft's "Proxy addresses", where each entry begins with its
 * type, as in "SMTP:a@example.org+X500:/o=Example". */
bool user_sheet_next_proxy(struct slice *rest, struct slice *ret_address);
