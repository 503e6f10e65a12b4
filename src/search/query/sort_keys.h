#pragma once

/* What a message is sorted and threaded by. It never changes, so that it stays in memory from one
 * command to the next: neither the message's row nor its summary is read again. */

#include "search/query/order.h"
#include "search/query/scope.h"
#include "base/byte_cache.h"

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

/* Appends the encoded keys, and caches nothing. *ret_is_current: they will stay as they are. */
MUST_CHECK struct error *sort_keys_make(struct op *op, const struct query_scope *scope,
	const struct message *row, unsigned wanted, struct buf *out, bool *ret_is_current);

/* Copies a message's cached keys into the arena. Returns false if a wanted key is missing;
 * *ret_keys then has the others. */
bool sort_keys_find(struct arena *arena, struct mailbox_id mailbox, const struct message *row,
	unsigned wanted, struct sort_keys *ret_keys);

/* Reads the wanted keys of a message, and caches them. Only the keys remain in the operation's
 * arena. */
MUST_CHECK struct error *sort_keys_read(struct op *op, const struct query_scope *scope,
	const struct message *row, unsigned wanted, struct sort_keys *ret_keys);

/* The cache's size limit, from the settings. */
extern uint64_t sort_keys_cache_bytes;
struct byte_cache *sort_keys_cache(void);

/* Encodes one message's keys for the cache. */
void sort_keys_encode(const struct sort_keys *keys, struct buf *out);

/* The keys point into `bytes`. Returns false if the encoding is invalid. */
bool sort_keys_decode(struct arena *arena, struct slice bytes, struct sort_keys *ret_keys);
