#pragma once

/* Finds the domains that a message links to, in the form in which URI block lists are queried. It
 * does no I/O. */

#include "format/sieve/message.h"

#define LINK_DOMAINS_MAX 40

/* Has the last two and the last three labels of each host, without duplicates. An IPv4 address is
 * reversed. */
struct link_domains {
	struct slice names[LINK_DOMAINS_MAX];
	size_t count;
};

void link_domains_add(
	struct message_view *view, struct view_part *part, struct link_domains *domains);
