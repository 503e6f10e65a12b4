#pragma once

/* Answers of the server as tables for people. */

#include <jansson.h>

#include "base/macros.h"

struct ctl_column {
	const char *title;
	const char *path; /* "quota.bytes": fields within fields */
	/* A limit of 0 is none, and shown so. */
	enum { CTL_TEXT, CTL_NUMBER, CTL_LIMIT, CTL_SIZE, CTL_SIZE_LIMIT, CTL_DATE } kind;
	/* This and all later columns: scripts rely on those that were released. */
	bool is_for_terminal;
};

/* One line for each item of `list`; columns end with a NULL title. */
void ctl_print_table(json_t *list, const struct ctl_column *columns);

/* A list that is too long to be held is printed part by part. Zeroed before the first. */
#define CTL_COLUMNS_MAX 16
struct ctl_parts {
	bool has_begun;
	size_t widths[CTL_COLUMNS_MAX]; /* of the table's columns so far */
};

void ctl_print_table_part(struct ctl_parts *parts, json_t *list, const struct ctl_column *columns);

/* The same for programs: {"name": [items…], …}. The last part has the fields that stand beside the
 * list in `rest`; it is NULL before that. */
void ctl_print_json_part(
	struct ctl_parts *parts, const char *name, const json_t *list, json_t *rest);

/* One line for each field of the object: name and value. "…_us" is shown as a date, without the
 * "_us". */
void ctl_print_fields(json_t *object);

void ctl_print_json(json_t *json);
