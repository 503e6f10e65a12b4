#pragma once

/* A message that filters are changing. It borrows the original, and copies it only if something has
 * changed. It does no I/O. */

#include "base/buf.h"
#include "format/header.h"

struct draft_field {
	struct header_field field;
	bool is_original; /* no filter has written it */
};

struct draft {
	struct arena *arena;
	struct slice original;
	struct draft_field *fields;
	size_t count, capacity;
	struct slice separator; /* the empty line; empty if the message has none */
	struct slice body;
	bool is_changed;
};

void draft_init(struct draft *draft, struct arena *arena, struct slice content);

/* `name` must be a valid field name. `value` is all that follows the colon; its line breaks become
 * folds. A position past the end appends. */
void draft_insert(struct draft *draft, size_t position, struct slice name, struct slice value);
void draft_remove(struct draft *draft, size_t position);

/* The position of the n-th field with this name, from 1; draft->count if there is none. */
size_t draft_find(const struct draft *draft, struct slice name, size_t n);

/* Replaces the n-th field with this name, or appends one. */
void draft_replace(struct draft *draft, struct slice name, size_t n, struct slice value);

/* Bare line feeds become CRLF. */
void draft_replace_body(struct draft *draft, struct slice body);

struct slice draft_content(const struct draft *draft);
