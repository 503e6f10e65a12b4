#pragma once

/* Renders header fields as JSON, in the forms of RFC 8621 section 4.1.2. It does no I/O. */

#include "format/header.h"
#include "front/jmap/core/json.h"
#include "front/jmap/message/header_property.h"

#define HEADER_FIELDS_MAX 10000 /* later fields are ignored */

/* The context for building JSON. Once the budget is spent, the result is incomplete and must be
 * discarded. */
struct rendering {
	struct arena *arena; /* for temporary data */
	int64_t bytes_left;  /* the estimated memory left for JSON values */
};

/* Charges one value with `text_bytes` of text. Returns false if the budget is spent. */
static inline bool rendering_spend(struct rendering *r, size_t text_bytes)
{
	r->bytes_left -= (int64_t)text_bytes + 160;
	return r->bytes_left >= 0;
}

/* Makes a JSON string, and charges it to the budget. */
json_t *rendered_text(struct rendering *r, struct slice text);

struct header_fields {
	struct header_field *items;
	size_t count;
};

/* Skips lines that are not fields. */
struct header_fields header_fields_read(struct arena *arena, struct slice header);

/* Builds the property "headers". */
json_t *header_fields_json(struct rendering *r, struct header_fields fields);

json_t *header_property_json(
	struct rendering *r, struct header_fields fields, const struct header_property *property);

json_t *header_value_json(struct rendering *r, struct slice value, enum header_form form);

/* A value in the Text form. */
struct slice header_text(struct arena *arena, struct slice value);

/* Can the text be the local part or the domain of an address without quotes? */
bool is_address_atom(struct slice text);
