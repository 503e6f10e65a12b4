#pragma once

/* Lists the scripts and folders that a script refers to, in all of its branches. */

#include "format/sieve/sieve.h"

struct sieve_reference {
	enum { SIEVE_NEEDS_SCRIPT, SIEVE_NEEDS_GLOBAL_SCRIPT, SIEVE_NEEDS_FOLDER } kind;
	struct slice name; /* borrowed from the program */
	bool is_optional;  /* an include with :optional */
};

/* Leaves out folders that are created, named by a variable, or tested for. */
size_t sieve_references(struct arena *arena, const struct sieve_program *program,
	struct sieve_reference **ret_references);
