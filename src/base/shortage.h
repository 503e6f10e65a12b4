#pragma once

/* Records that the system has run out of threads, processes or file descriptors. The affected work
 * fails temporarily, the health check reports the shortage, and code that can manage with fewer of
 * them does so. Thread-safe. */

#include "base/macros.h"

/* `name` is the thread or process that could not start. */
void shortage_of_tasks(const char *name);

/* Returns the monotonic time of the last shortage_of_tasks(), or 0 if there was none within the
 * last hour. */
uint64_t shortage_of_tasks_ns(void);

/* If the error number is EMFILE or ENFILE, reports a shortage and returns true. It preserves
 * errno. */
bool shortage_of_descriptors(int number);

/* Returns false, with errno set, if the caller must close `fd` because it is one of the highest
 * descriptors. Those are reserved for the stores, since the embedded store ends the server if it
 * cannot open a file. Call this for each new descriptor that a peer causes to be opened, and with
 * -1 if opening failed. */
MUST_CHECK bool descriptor_is_spare(int fd);

/* As socketpair(2) with AF_UNIX and SOCK_CLOEXEC, but fails unless descriptor_is_spare() accepts
 * the descriptors. */
MUST_CHECK bool spare_socket_pair(int type, int ret_ends[static 2]);
