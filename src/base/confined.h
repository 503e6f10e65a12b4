#pragma once

/* Runs a parser of strangers' data in a child process, so that a flaw in its library reaches no
 * mail and no key. The child is this program, started again with one option. Any thread. */

#include "base/op.h"

struct confined_result {
	struct slice bytes; /* from the child, so not to be trusted; at most 256 KiB */
	bool is_refusal;    /* they are the message of the parser's error */
};

/* The child gets the pieces as one input. ERR_INVALID: it crashed, or exceeded a limit.
 * ERR_UNAVAILABLE: it could not be started or confined. The caller limits how many run at once. */
MUST_CHECK struct error *confined_run(struct op *op, const char *option, const struct slice *pieces,
	size_t count, struct confined_result *ret_result);

typedef struct error *(*confined_parser)(
	struct op *op, struct slice input, struct slice *ret_output);

/* The child's side. */
NORETURN void confined_main(size_t input_max, confined_parser parse);

/* From now on, the process can only compute, read standard input and write standard output. */
MUST_CHECK bool confine_process(void);
