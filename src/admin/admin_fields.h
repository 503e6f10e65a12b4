#pragma once

/* Declares the fields of a JSON object once. The same rows validate requests and generate the JSON
 * Schema in the OpenAPI 3.1 description. */

#include <jansson.h>

#include "base/op.h"

enum admin_type {
	ADMIN_TEXT,
	ADMIN_NUMBER, /* a non-negative integer */
	ADMIN_BOOL,
	ADMIN_TIME, /* microseconds since 1970 */
	ADMIN_UUID,
	ADMIN_REAL,
	ADMIN_OBJECT, /* an object with `fields` */
	ADMIN_COUNTS, /* an object with any keys and integer values */
	ADMIN_TEXTS,  /* an array of strings; min and max apply to each */
	ADMIN_LIST,   /* an array of objects with `fields` */
	ADMIN_REALS,  /* an array of numbers and nulls */
	ADMIN_ANY,    /* any object */
	ADMIN_BASE64, /* bytes (RFC 4648 4), limited by the request's size */
};

enum admin_field_flag {
	ADMIN_OPTIONAL = 1,
	ADMIN_NULLABLE = 2,  /* responses only */
	ADMIN_NOT_EMPTY = 4, /* for lists only */
};

/* An array of fields ends with a row that has no name. */
struct admin_field {
	const char *name;
	enum admin_type type;
	const char *help;
	unsigned flags;
	uint64_t min,
		/* Bounds of a number, or of a string's length in characters; a max of 0 selects the
		 * default. */
		max;
	const char *const *choices; /* the allowed texts, ended by NULL */
	const struct admin_field *fields;
};

#define ADMIN_TEXT_MAX 1000
#define ADMIN_LIST_MAX 1000

/* ERR_INVALID names the field and what it must be. */
MUST_CHECK struct error *admin_check_object(
	struct op *op, const struct admin_field *fields, const json_t *object);

/* Reads a non-negative integer. 7.0 is accepted too, because JSON does not distinguish 7.0 from
 * 7. */
bool admin_whole_number(const json_t *value, uint64_t *ret_number);

/* Validates a path segment or a query parameter against its field. */
MUST_CHECK struct error *admin_check_text(
	struct op *op, const struct admin_field *field, struct slice text);

/* These functions return the JSON Schema of a field or of an object; the caller owns the result. A
 * request's schema has the limits and forbids unknown fields. A response's schema allows unknown
 * fields, because a later release may add some. */
json_t *admin_field_schema(const struct admin_field *field, bool is_request);
json_t *admin_object_schema(const struct admin_field *fields, bool is_request);
