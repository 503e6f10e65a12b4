#pragma once

/* Distinguishes a bad sector from a transient disk failure. Any thread. */

#include <stdbool.h>

/* Records the status of a read, which may be NULL. Returns true if the same offset in the same file
 * has been unreadable for several attempts and seconds. */
bool rocksdb_read_error_persists(const char *status);
