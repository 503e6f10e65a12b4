#pragma once

/* The stored searches and their hits. Any thread; results are in the operation's arena. */

#include "mail/vault/vault.h"
#include "storage/engine/engine.h"
#include "storage/schema/mail_search.h"

#define SEARCH_TERMS_MAX 32
/* The hits of a search are limited, because a recall holds them all in memory. */
#define SEARCH_HITS_MAX 50000

struct search_record {
	struct uuid id;
	struct stored_search row;
	uint64_t version;
	/* The parsed `row.terms`. */
	struct vault_term *terms;
	size_t term_count;
};

/* Sets the terms from the row. ERR_INVALID: there are none or too many, or one has no words. */
MUST_CHECK struct error *search_record_parse_terms(struct op *op, struct search_record *search);

MUST_CHECK struct error *search_record_put(
	struct op *op, struct engine *engine, const struct search_record *search);
MUST_CHECK struct error *search_record_get(
	struct op *op, struct engine *engine, struct uuid id, struct search_record *ret_search);
/* Lists the newest searches of all callers, newest first. */
MUST_CHECK struct error *search_record_list(struct op *op, struct engine *engine, size_t limit,
	struct search_record **ret_searches, size_t *ret_count);

struct search_hit {
	struct uuid id;
	struct mail_search_hit row;
	uint64_t version;
};

/* Stores the hits, and updates their versions. */
MUST_CHECK struct error *search_hits_put(struct op *op, struct engine *engine, struct uuid search,
	struct search_hit *hits, size_t count, enum engine_durability durability);
MUST_CHECK struct error *search_hit_get(struct op *op, struct engine *engine, struct uuid search,
	struct uuid id, struct search_hit *ret_hit);
/* Lists hits by their ids, from the one after `after`, which may be nil. */
MUST_CHECK struct error *search_hits_list(struct op *op, struct engine *engine, struct uuid search,
	struct uuid after, size_t limit, struct search_hit **ret_hits, size_t *ret_count);
