#pragma once

/* Gives libraries the last valid version of a file of CA certificates. Any thread. */

#include "base/op.h"

/* The path of a copy in memory, valid for the life of the process. Each version has another path,
 * so libcurl reuses neither the certificates nor the connections of an earlier one. Returns `path`
 * itself, which may be NULL, if there is no valid version, no /dev/shm or no /proc. */
const char *ca_file_current(const char *path);

/* ERR_INVALID: the file has no certificate, or a damaged one. */
MUST_CHECK struct error *ca_file_check(struct op *op, const char *path);

/* A number that changes when the file is written or replaced; 0 if there is no such file. */
uint64_t file_stamp(const char *path);
