#pragma once

/* Reads strings from jansson's values. The results borrow from the value. */

#include <jansson.h>

#include "base/slice.h"

/* Returns SLICE_NONE for NULL, and for a value that is not a string. */
static inline struct slice json_slice(const json_t *value)
{
	return slice_of(json_string_value(value), json_string_length(value));
}

static inline struct slice json_member_slice(const json_t *object, const char *name)
{
	return json_slice(json_object_get(object, name));
}

/* Returns "" if the member is missing or not a string. */
static inline const char *json_member_text(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));
	return text ? text : "";
}
