#pragma once

/* What happens when the system has no further thread, process or descriptor for us: the work fails
 * for now, health says so, and work that can use less does. Any thread. */

#include "base/macros.h"

/* `name` is the thread or process that could not start. */
void shortage_of_tasks(const char *name);

/* When that last happened (monotonic), or 0 if health no longer reports it. */
uint64_t shortage_of_tasks_ns(void);

/* Reports a shortage if this error number is one of descriptors. It keeps errno. */
bool shortage_of_descriptors(int number);

/* The highest descriptors are kept for the stores, because the embedded store ends the server if it
 * cannot open a file. Ask this of each new descriptor whose count peers determine, or of -1 after a
 * failure. False with errno: the caller must not keep it. */
MUST_CHECK bool descriptor_is_spare(int fd);

/* As socketpair(2) in AF_UNIX with SOCK_CLOEXEC, but only of spare descriptors. */
MUST_CHECK bool spare_socket_pair(int type, int ret_ends[static 2]);
