#pragma once

/* Runs a parser of untrusted data in a confined child of its own. Thread-safe. */

#include "base/confined/child.h"

struct confined_result {
	struct slice bytes; /* from the child, so not to be trusted */
	bool is_refusal;    /* `bytes` is the parser's error message */
};

typedef struct error *(*confined_parser)(
	struct op *op, struct slice input, struct slice *ret_output);

/* Defines a static kind of child for confined_run(). */
#define CONFINED_PARSER(variable, process_name, parse)                \
	static void run_##variable(struct op *op, struct slice setup) \
	{                                                             \
		confined_serve(op, setup, parse);                     \
	}                                                             \
	static CHILD_KIND(variable, .name = (process_name), .run = run_##variable)

void confined_serve(struct op *op, struct slice setup, confined_parser parse);

/* The child gets the pieces as one input, and may return 2 MiB. ERR_INVALID: it crashed, or
 * exceeded a limit. ERR_UNAVAILABLE: it could not be started. The caller limits how many run at
 * once. */
MUST_CHECK struct error *confined_run(struct op *op, const struct child_kind *kind,
	const struct slice *pieces, size_t count, struct confined_result *ret_result);
