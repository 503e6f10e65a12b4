#pragma once

/* Reads passwords and keys from files, which keeps them out of the configuration. Any thread. */

#include "base/op.h"

/* Reads the first line, without its line ending, into the operation's arena. ERR_INVALID: the file
 * cannot be read, or the line is empty or longer than 1,023 bytes. */
MUST_CHECK struct error *secret_file_load(struct op *op, const char *path, const char **ret_secret);

/* The same, but a file that has become invalid gives its last valid secret. */
MUST_CHECK struct error *secret_file_read(struct op *op, const char *path, const char **ret_secret);

/* The last valid secret that was read from the file, as at the start or a reload. It does not touch
 * the disk. Returns `otherwise` if there is none, or if `path` is NULL. */
const char *secret_file_last(struct arena *arena, const char *path, const char *otherwise);

/* Reads the whole file, without surrounding white space and comment lines, into the operation's
 * arena. ERR_INVALID: the file cannot be read, or the token is shorter than 16 characters. An empty
 * file gives an empty token. */
MUST_CHECK struct error *secret_file_read_token(
	struct op *op, const char *path, struct slice *ret_token);
