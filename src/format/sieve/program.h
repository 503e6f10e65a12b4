#pragma once

/* A compiled script: a tree of commands and tests whose names, tags, variables and constant keys
 * are resolved. Private to this folder. */

#include <stdatomic.h>

#include "format/sieve/match.h"
#include "format/sieve/sieve.h"

#define VARIABLES_MAX 255
#define POSITIONS_MAX 3

enum node_kind {
	/* Control commands. */
	DO_REQUIRE,
	DO_IF,
	DO_ELSIF,
	DO_ELSE,
	DO_STOP,
	DO_INCLUDE,
	DO_RETURN,
	DO_GLOBAL,
	DO_FOREVERYPART,
	DO_BREAK,
	/* Other commands. */
	DO_ERROR,
	DO_KEEP,
	DO_DISCARD,
	DO_FILEINTO,
	DO_REDIRECT,
	DO_REJECT,
	DO_EREJECT,
	DO_VACATION,
	DO_NOTIFY,
	DO_OLD_NOTIFY,
	DO_SET,
	DO_EXTRACTTEXT,
	DO_SETFLAG,
	DO_ADDFLAG,
	DO_REMOVEFLAG,
	DO_MARK,
	DO_UNMARK,
	DO_ADDHEADER,
	DO_DELETEHEADER,
	/* Tests. */
	TEST_TRUE,
	TEST_FALSE,
	TEST_NOT,
	TEST_ALLOF,
	TEST_ANYOF,
	TEST_IHAVE,
	TEST_ADDRESS,
	TEST_HEADER,
	TEST_EXISTS,
	TEST_SIZE,
	TEST_ENVELOPE,
	TEST_BODY,
	TEST_STRING,
	TEST_HASFLAG,
	TEST_DATE,
	TEST_CURRENTDATE,
	TEST_MAILBOXEXISTS,
	TEST_MAILBOXIDEXISTS,
	TEST_SPECIALUSE_EXISTS,
	TEST_DUPLICATE,
	TEST_VALID_NOTIFY_METHOD,
	TEST_NOTIFY_METHOD_CAPABILITY,
	TEST_SPAMTEST,
	TEST_VIRUSTEST,
	TEST_ENVIRONMENT,
	/* A command or test of an unsupported extension, in a script that checks with ihave. */
	NODE_UNSUPPORTED,
	NODE_KIND_COUNT,
};

enum tag {
	TAG_COMPARATOR,
	TAG_IS,
	TAG_CONTAINS,
	TAG_MATCHES,
	TAG_REGEX,
	TAG_VALUE,
	TAG_COUNT,
	TAG_ALL,
	TAG_LOCALPART,
	TAG_DOMAIN,
	TAG_USER,
	TAG_DETAIL,
	TAG_OVER,
	TAG_UNDER,
	TAG_COPY,
	TAG_FLAGS,
	TAG_CREATE,
	TAG_MAILBOXID,
	TAG_SPECIALUSE,
	TAG_RAW,
	TAG_CONTENT,
	TAG_TEXT,
	TAG_INDEX,
	TAG_LAST,
	TAG_ZONE,
	TAG_ORIGINALZONE,
	TAG_DAYS,
	TAG_SECONDS,
	TAG_SUBJECT,
	TAG_FROM,
	TAG_ADDRESSES,
	TAG_MIME,
	TAG_HANDLE,
	TAG_HEADER,
	TAG_UNIQUEID,
	TAG_PERSONAL,
	TAG_GLOBAL,
	TAG_ONCE,
	TAG_OPTIONAL,
	TAG_IMPORTANCE,
	TAG_OPTIONS,
	TAG_MESSAGE,
	TAG_METHOD,
	TAG_ID,
	TAG_LOW,
	TAG_NORMAL,
	TAG_HIGH,
	TAG_PERCENT,
	TAG_ANYCHILD,
	TAG_TYPE,
	TAG_SUBTYPE,
	TAG_CONTENTTYPE,
	TAG_PARAM,
	TAG_NAME,
	TAG_FIRST,
	TAG_LOWER,
	TAG_UPPER,
	TAG_LOWERFIRST,
	TAG_UPPERFIRST,
	TAG_QUOTEWILDCARD,
	TAG_QUOTEREGEX,
	TAG_ENCODEURL,
	TAG_LENGTH,
	TAG_NONE,
};

#define BIT(n) (UINT64_C(1) << (n))
_Static_assert(TAG_NONE < 64, "a set of tags has 64 bits");

/* What an argument must be. */
enum value_kind {
	VALUE_NONE,
	VALUE_NUMBER,
	/* One string. */
	VALUE_STRING,
	VALUE_FOLDER,
	VALUE_ADDRESS,
	VALUE_FROM, /* an address, or empty */
	VALUE_FIELD_NAME,
	VALUE_DATE_PART,
	VALUE_ZONE,
	VALUE_SPECIAL_USE,
	VALUE_METHOD,
	VALUE_IMPORTANCE,
	VALUE_SCRIPT_NAME,
	VALUE_CONSTANT,
	VALUE_VARIABLE,
	/* A list of strings, or one. */
	VALUE_LIST,
	VALUE_KEYS,
	VALUE_ENVELOPE_PARTS,
	VALUE_SPECIAL_USES,
	VALUE_OPTIONS,
	VALUE_CONSTANTS,
	VALUE_VARIABLES,
};

struct place {
	unsigned line, column;
};

struct piece {
	enum { PIECE_TEXT, PIECE_VARIABLE, PIECE_CAPTURE } kind;
	unsigned index;
	struct slice text;
	struct piece *next;
};

struct string {
	struct slice text;    /* before variables are expanded */
	struct piece *pieces; /* NULL: it is constant */
	uint32_t name_hash;   /* of a constant string, for looking up a header field */
	unsigned variable;    /* the index, if the string names a variable */
	struct place place;
	struct string *next;
};

struct argument {
	enum { ARGUMENT_TAG, ARGUMENT_NUMBER, ARGUMENT_STRING, ARGUMENT_LIST } form;
	enum tag tag; /* the tag whose value this is, or TAG_NONE */
	enum value_kind kind;
	struct place place;
	struct slice name; /* of a tag, without the colon */
	uint64_t number;
	struct string *strings;
	size_t count;
	struct argument *next;
};

struct node {
	enum node_kind kind;
	struct place place;
	uint64_t tags;
	struct argument *arguments;
	struct argument
		*at[POSITIONS_MAX]; /* positional; NULL for an optional one that is absent */

	struct match_spec spec;
	const struct argument *keys;
	const struct match_key *prepared_keys; /* NULL if a key contains a variable */

	struct node *tests, *block, *next;
	struct node *otherwise;  /* the elsif or else that follows */
	const struct node *loop; /* the loop that a break leaves */
	const char *problem;     /* the error message of a NODE_UNSUPPORTED */
};

struct variable_name {
	struct slice name;
	bool is_global;
	bool is_qualified; /* known only as global.NAME */
};

struct sieve_program {
	struct arena arena;
	size_t bytes;
	struct node *commands;
	struct variable_name *variables;
	unsigned variable_count;
	bool uses_captures;
};

static inline bool node_has(const struct node *node, enum tag tag)
{
	return node->tags & BIT(tag);
}

/* The value of a tag; NULL if the tag is absent. */
static inline const struct argument *node_value(const struct node *node, enum tag tag)
{
	if (!node_has(node, tag))
		return NULL;
	const struct argument *argument = node->arguments;
	while (argument && argument->tag != tag)
		argument = argument->next;
	return argument;
}

static inline uint64_t node_number(const struct node *node, enum tag tag, uint64_t otherwise)
{
	const struct argument *argument = node_value(node, tag);
	return argument ? argument->number : otherwise;
}
