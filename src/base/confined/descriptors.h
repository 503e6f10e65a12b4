#pragma once

/* Passes descriptors over a Unix socket that keeps message boundaries. Safe in a signal handler. */

#include <sys/types.h>

#include "base/slice.h"

#define DESCRIPTORS_MAX 3

struct descriptors {
	int items[DESCRIPTORS_MAX];
	size_t count;
};

/* Never blocks. False with errno. */
bool descriptors_send(int socket, struct slice message, const struct descriptors *descriptors);

/* As recv(2). The caller closes the descriptors. */
ssize_t descriptors_receive(
	int socket, void *buffer, size_t size, struct descriptors *ret_descriptors);
