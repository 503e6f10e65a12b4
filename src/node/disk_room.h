#pragma once

/* Keeps work that can wait, such as backups and imports, from taking the disk space that delivery
 * needs. Any thread. */

#include "base/op.h"

/* Call it before any thread starts. In a program that never calls it, disk_require_room() always
 * succeeds. */
void disk_room_init(const char *data_directory, uint64_t kept_bytes);
uint64_t disk_room_kept_bytes(void);
const char *disk_data_directory(void);

/* Opens an unnamed file in `directory`. NULL means the data directory, or /tmp in a program that
 * has none. Returns -1 and sets errno on failure. */
int disk_open_scratch_file(const char *directory);

/* Returns true if `path` is on the data directory's file system. */
bool disk_is_that_of_data(const char *path);

/* ERR_LIMIT: `bytes` more in `directory` would leave too little for mail. NULL means the data
 * directory. */
MUST_CHECK struct error *disk_require_room(struct op *op, const char *directory, uint64_t bytes);
