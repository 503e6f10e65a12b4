#pragma once

/* The server's side of the DNS child: starts it, and gives it sockets to the upstream resolvers and
 * to nothing else. One thread. After an error it is stopped. */

#include <poll.h>

#include "base/confined/child.h"
#include "wire/dns/context.h"

#define DNS_PROCESS_FDS 2

struct dns_process {
	struct dns_setup setup; /* may be changed while it is stopped */
	struct child child;
	int socket_requests;
	bool is_full; /* its channel takes no lookup now */
};

static inline bool dns_process_is_running(const struct dns_process *process)
{
	return process->child.kind != NULL;
}

MUST_CHECK struct error *dns_process_start(struct op *op, struct dns_process *process);
void dns_process_stop(struct dns_process *process);

/* Sends a lookup to the child. Returns false if it must be sent again after the next poll. */
bool dns_process_ask(
	struct op *op, struct dns_process *process, uint64_t id, struct slice name, uint16_t type);

/* Fills in what to poll. */
void dns_process_poll(const struct dns_process *process, struct pollfd fds[static DNS_PROCESS_FDS]);

/* Handles the result of that poll. *ret_message is a well-formed reply, or empty. */
MUST_CHECK struct error *dns_process_serve(struct op *op, struct dns_process *process,
	const struct pollfd fds[static DNS_PROCESS_FDS], struct slice *ret_message);
