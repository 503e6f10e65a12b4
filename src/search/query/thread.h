#pragma once

/* Arranges messages in threads (RFC 5256 3). Pure. */

#include "base/buf.h"
#include "search/query/order.h"

struct thread_message {
	uint32_t number; /* the number sent to the client, never 0; it also breaks ties */
	int64_t sent_at;
	struct slice subject;           /* the base subject, folded */
	bool is_reply;                  /* according to the subject */
	struct slice message_id;        /* without brackets, case kept; empty: none */
	const struct slice *references; /* the oldest first */
	size_t reference_count;
};

/* Stands for a text, so that a node's size does not depend on the message. Zero: empty. */
struct thread_digest {
	uint64_t low, high;
};

/* A message, or a placeholder for one that is only referred to. */
struct thread_node {
	struct thread_node *parent, *first, *next, *previous;
	uint32_t number; /* 0: a placeholder */
	bool is_reply;
	int64_t sent_at;
	struct thread_digest id, subject;
};

/* Everything lives in the arena. */
struct threading *threading_new(struct arena *arena, enum thread_algorithm algorithm);

/* Add the messages in the order of their numbers. Nothing is borrowed from them. */
void threading_add(struct threading *t, const struct thread_message *message);

/* Returns the memory that the threading has taken from the arena. */
uint64_t threading_bytes(const struct threading *t);

/* Call it once. Returns the first thread, or NULL if there are no messages; `next` leads to the
 * other threads. */
const struct thread_node *threading_finish(struct threading *t);
