#pragma once

/* Prints the server's responses as tables. */

#include <jansson.h>

#include "base/macros.h"

struct ctl_column {
	const char *title;
	const char *path; /* a dotted path into the item, such as "quota.bytes" */
	/* CTL_LIMIT and CTL_SIZE_LIMIT show 0 as no limit. */
	enum { CTL_TEXT, CTL_NUMBER, CTL_LIMIT, CTL_SIZE, CTL_SIZE_LIMIT, CTL_DATE } kind;
	/* This column and all later ones are printed only on a terminal, so that scripts still get
	 * the columns of earlier releases. */
	bool is_for_terminal;
};

/* Prints a line for each item of `list`. The last column has a NULL title. */
void ctl_print_table(json_t *list, const struct ctl_column *columns);

/* The state of a long list that is printed in parts. Zero it before the first part. */
#define CTL_COLUMNS_MAX 16
struct ctl_parts {
	bool has_begun;
	size_t widths[CTL_COLUMNS_MAX]; /* the columns' widths so far */
};

void ctl_print_table_part(struct ctl_parts *parts, json_t *list, const struct ctl_column *columns);

/* Prints one part of {"name": [items…], …}. `rest` is NULL until the last part, where it holds the
 * object's other fields. */
void ctl_print_json_part(
	struct ctl_parts *parts, const char *name, const json_t *list, json_t *rest);

/* Prints each field's name and value on a line. A field named "…_us" is shown as a date, without
 * that suffix. */
void ctl_print_fields(json_t *object);

void ctl_print_json(json_t *json);
