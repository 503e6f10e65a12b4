#pragma once

/* Tells a bad sector from a disk that fails for a moment. Any thread. */

#include <stdbool.h>

/* Records the status of a read, which may be NULL. True: the same place in the same file has been
 * unreadable for several attempts and seconds. */
bool rocksdb_read_error_persists(const char *status);
