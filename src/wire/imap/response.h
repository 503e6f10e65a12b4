#pragma once

/* Parses an IMAP server's responses (RFC 9051 2.2.2, 7, 9), which are untrusted input. These
 * functions do no I/O and are thread-safe. Results point into the response unless stated
 * otherwise. */

#include "base/arena.h"

struct imap_limits_of_source {
	size_t text_bytes;    /* of one response without its literals */
	size_t literal_bytes; /* of its literals */
	unsigned literals;    /* in one response */
};

/* The state for finding the end of a response in a growing buffer. Zero it before each response. */
struct imap_cutter {
	size_t at;    /* bytes scanned so far */
	size_t begin; /* start of the current line */
	size_t text_bytes;
	uint64_t literal_bytes;
	unsigned literals;
};

enum imap_cut {
	IMAP_CUT_MORE,        /* more input is needed */
	IMAP_CUT_WHOLE,       /* *ret_len bytes are a response */
	IMAP_CUT_TOO_LONG,    /* its text */
	IMAP_CUT_BIG_LITERAL, /* its literals are too large, or too many */
};

/* `bytes` starts at the response's first byte, and may extend past its end. */
enum imap_cut imap_cut(struct imap_cutter *cutter, const struct imap_limits_of_source *limits,
	struct slice bytes, size_t *ret_len);

enum imap_status {
	IMAP_STATUS_NONE, /* data */
	IMAP_STATUS_OK,
	IMAP_STATUS_NO,
	IMAP_STATUS_BAD,
	IMAP_STATUS_BYE,
	IMAP_STATUS_PREAUTH,
};

struct imap_response {
	struct slice tag; /* "*", "+", or a command's tag */
	enum imap_status status;
	struct slice code; /* of a status, without brackets; empty: none */
	bool has_number;
	uint32_t number;   /* "* 7 FETCH" */
	struct slice name; /* of data: "FETCH" */
	struct slice rest; /* the text after the name, or a status's human-readable text */
};

/* Returns false if the response is malformed. */
bool imap_response_parse(struct slice bytes, struct imap_response *ret_response);

/* Parses the number in a response code such as "UIDVALIDITY 7". */
bool imap_code_number(struct slice code, struct slice name, uint32_t *ret_number);

bool imap_code_u64(struct slice code, struct slice name, uint64_t *ret_number);

/* Parses a response code such as "APPENDUID 38505 3955" (RFC 4315 3). */
bool imap_code_appenduid(struct slice code, uint32_t *ret_uidvalidity, uint32_t *ret_uid);

/* Parses the list in a response code such as "PERMANENTFLAGS (\Seen \*)" into the arena. */
bool imap_code_words(struct arena *arena, struct slice code, struct slice name,
	struct slice **ret_words, size_t *ret_count);

#define IMAP_FLAGS_MAX 128

struct imap_fetched {
	uint32_t uid; /* 0: absent */
	bool has_flags;
	struct slice *flags; /* in the arena */
	size_t flag_count;
	struct slice internal_date; /* empty: absent */
	bool has_size;
	uint64_t size;
	bool has_body;
	struct slice body;             /* of BODY[]; ptr NULL: NIL */
	struct slice binary;           /* of BINARY[]; ptr NULL: NIL or absent */
	uint64_t gmail_id;             /* X-GM-MSGID; 0: absent */
	bool is_important, is_starred; /* by X-GM-LABELS */
};

/* Parses the data of a FETCH response, and skips unknown items. */
bool imap_fetched_parse(struct arena *arena, struct slice rest, struct imap_fetched *ret_fetched);

struct imap_listed {
	struct slice *attributes; /* in the arena */
	size_t attribute_count;
	char delimiter;    /* 0: no hierarchy */
	struct slice name; /* as it was written, without quotes */
};

/* Parses the data of a LIST or LSUB response. */
bool imap_listed_parse(struct arena *arena, struct slice rest, struct imap_listed *ret_listed);

/* Consumes the next number of a SEARCH response. Returns false at the end, or if the next word is
 * not a positive number. */
bool imap_search_next(struct slice *inout_rest, uint32_t *ret_number);

struct imap_namespace {
	struct slice prefix; /* as it was written, without quotes */
	char delimiter;
};

#define IMAP_NAMESPACES_MAX 16

struct imap_namespaces {
	/* Personal, other users', shared (RFC 2342 5). */
	struct imap_namespace items[3][IMAP_NAMESPACES_MAX];
	size_t counts[3];
};

/* Parses the data of a NAMESPACE response. Unquoted copies are allocated in the arena. */
bool imap_namespaces_parse(
	struct arena *arena, struct slice rest, struct imap_namespaces *ret_namespaces);

#define IMAP_STRINGS_MAX 10000

/* Parses the strings, atoms and numbers of an ACL, METADATA or QUOTA response into one flat list.
 * NIL gives a slice whose ptr is NULL. */
bool imap_strings_parse(
	struct arena *arena, struct slice rest, struct slice **ret_strings, size_t *ret_count);

bool imap_has_word(struct slice words, struct slice word);
