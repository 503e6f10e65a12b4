#pragma once

/* The keys that a message is sorted and threaded by. They never change, so sort_blocks.h can cache
 * them. */

#include "search/query/order.h"
#include "search/query/scope.h"

struct sort_keys {
	unsigned known; /* SORT_KNOWS bits of the members that are set */
	uint64_t arrival_us, size;
	int64_t sent_at;
	struct slice texts[SORT_KEY_COUNT]; /* casemap_key(), for keys that are texts */
	bool is_reply;                      /* with SORT_SUBJECT */
	struct slice message_id;            /* this and the rest need SORT_KNOWS_REFERENCES */
	struct slice *references;
	size_t reference_count;
};

#define SORT_KNOWS(key) (1U << (key))
#define SORT_KNOWS_REFERENCES SORT_KNOWS(SORT_KEY_COUNT)
/* The subject and the ids are 8-byte hashes: threading only asks whether two are equal. */
#define SORT_KNOWS_HASHES (SORT_KNOWS_REFERENCES << 1)

/* Returns the SORT_KNOWS bits that the request needs. Relevancy is not stored here. */
unsigned sort_keys_wanted(const struct sort_order *request);

bool sort_keys_need_summary(unsigned wanted);
bool sort_keys_hold_text(unsigned wanted);

/* Appends the encoded keys. *ret_is_current is false if they may still change. */
MUST_CHECK struct error *sort_keys_make(struct op *op, const struct query_scope *scope,
	const struct message *row, unsigned wanted, struct buf *out, bool *ret_is_current);

/* Encodes one message's keys for the cache. */
void sort_keys_encode(const struct sort_keys *keys, struct buf *out);

/* The keys point into `bytes`. Returns false if the encoding is invalid. */
bool sort_keys_decode(struct arena *arena, struct slice bytes, struct sort_keys *ret_keys);
