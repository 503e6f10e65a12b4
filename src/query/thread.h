#pragma once

/* Arranges messages in threads (RFC 5256 3). Pure. */

#include "base/buf.h"

struct thread_message {
	uint32_t number; /* what the client is told */
	int64_t sent_at;
	struct slice subject;           /* the base subject, folded */
	bool is_reply;                  /* so the subject said */
	struct slice message_id;        /* without brackets, case kept; empty: none */
	const struct slice *references; /* the oldest first */
	size_t reference_count;
};

/* A message, or the place of one that is only referred to. Children in the order in which they were
 * found, later in that of their dates. */
struct thread_node {
	const struct thread_message *message; /* NULL: not there */
	struct thread_node *parent, *first, *next, *previous;
	size_t order; /* of the message; breaks ties */
};

/* The messages are in the order of their numbers. Both return the first thread, or NULL if there
 * are no messages; `next` leads to the other threads. The nodes point into `messages`. */
const struct thread_node *thread_by_subject(
	struct arena *arena, const struct thread_message *messages, size_t count);
const struct thread_node *thread_by_references(
	struct arena *arena, const struct thread_message *messages, size_t count);
