#include "storage/copies/token.h"

#include <xxhash.h>

#include "base/health.h"
#include "base/random.h"
#include "storage/copies/installation.h"
#include "storage/engine/sites.h"

/* Object stores have no common error code for an exceeded quota, so the finding names both
 * causes. */
HEALTH_SIGNAL(token_is_refused, HEALTH_STORAGE, 3,
	"the bucket refuses the store's token, so nothing is removed from it; raise the bucket's "
	"quota, or check the permissions of s3.access_key. To make room instead, stop every other "
	"copy of this store, purge mail from the vault, and run `holdfastctl gc --only-copy`");

/* The counter jumps this far beyond the highest listed token, because a token that a failover has
 * lost may still be on its way to a bucket. */
#define COUNTER_JUMP 1000

struct marker {
	struct blob_store *bucket;
	struct slice name;
	uint64_t count, nonce;
};

/* A listing has the tokens and conflict markers of this installation and data centre. */
struct marker_listing {
	const struct token *token;
	const char *prefix; /* the prefix for the names of new markers */
	struct marker *markers;
	size_t count;
	uint64_t highest;
};

/* ---- Markers ---- */

/* The data centre is hashed, because its name may have characters that a key may not. */
static const char *prefix_of(struct arena *arena, const struct engine *engine, struct uuid id)
{
	return arena_printf(arena, TOKEN_MARKER "%s_%016llx_", uuid_text(arena, id),
		(unsigned long long)XXH3_64bits(engine->datacenter.ptr, engine->datacenter.len));
}

static void add_if_ours(
	struct arena *arena, struct marker_listing *listing, struct marker marker, struct uuid id)
{
	const struct slice prefix = slice_from_cstr(prefix_of(arena, listing->token->engine, id));
	if (!slice_starts_with(marker.name, prefix))
		return;

	struct slice rest = slice_from(marker.name, prefix.len), count;
	if (!slice_split(&rest, '_', &count) || !slice_parse_u64(count, &marker.count) ||
		!slice_parse_u64(rest, &marker.nonce) || marker.count > INT64_MAX)
		return;
	*ARENA_PUSH(arena, listing->markers, listing->count) = marker;
	listing->highest = MAX_OF(listing->highest, marker.count);
}

/* Lists the markers in the buckets. The caller must read the clone state afterwards, or another
 * node's new token would look foreign. */
static struct error *list_markers(
	struct op *op, const struct token *token, struct marker_listing *ret_listing)
{
	struct installation_ids ids;
	TRY(installation_ids_get(op, token->engine, &ids));
	*ret_listing =
		(struct marker_listing){token, prefix_of(&op->arena, token->engine, ids.items[0])};

	for (size_t b = 0; b < token->bucket_count; b++) {
		struct slice *names;
		size_t count;
		TRY(token->markers->list(op, token->buckets[b], &names, &count));
		for (size_t i = 0; i < count; i++)
			for (size_t k = 0; k < ids.count; k++)
				add_if_ours(&op->arena, ret_listing,
					(struct marker){token->buckets[b], names[i]}, ids.items[k]);
	}
	return NULL;
}

/* Writes the marker to each bucket that lacks it. */
static struct error *publish(
	struct op *op, const struct marker_listing *listing, uint64_t count, uint64_t nonce)
{
	const struct token *token = listing->token;
	const char *name = arena_printf(&op->arena, "%s%llu_%llu", listing->prefix,
		(unsigned long long)count, (unsigned long long)nonce);
	for (size_t b = 0; b < token->bucket_count; b++) {
		bool is_there = false;
		for (size_t i = 0; i < listing->count; i++)
			is_there |= listing->markers[i].bucket == token->buckets[b] &&
				    slice_equal(listing->markers[i].name, slice_from_cstr(name));
		if (!is_there)
			TRY(token->markers->put(op, token->buckets[b], name));
	}
	return NULL;
}

static struct error *remove_outdated(
	struct op *op, const struct marker_listing *listing, const struct clone_state *state)
{
	for (size_t i = 0; i < listing->count; i++) {
		const struct marker *marker = &listing->markers[i];
		if (marker->count < (marker->nonce ? state->count : state->markers_from))
			TRY(listing->token->markers->remove(
				op, marker->bucket, arena_cstr(&op->arena, marker->name)));
	}
	return NULL;
}

/* ---- Evidence ---- */

/* Returns when this data centre's state last changed. A data centre that was out of service may
 * have got its rows back from another one, without its last tokens. */
static uint64_t site_changed_us(const struct marker_listing *listing)
{
	struct sites *sites = listing->token->engine->sites;
	return sites_are_several(sites) ? sites_get(sites, sites_local(sites)).since_us : 0;
}

static bool must_jump(const struct marker_listing *listing, const struct clone_state *state)
{
	return state->pending_jump || site_changed_us(listing) > state->site_since_us;
}

static bool has_foreign_token(const struct marker_listing *listing, const struct clone_state *state)
{
	for (size_t i = 0; i < listing->count; i++) {
		const struct marker *marker = &listing->markers[i];
		if (marker->nonce && marker->count >= state->count && marker->nonce != state->nonce)
			return true;
	}
	return false;
}

static enum clone_evidence evidence_in(
	const struct marker_listing *listing, const struct clone_state *state)
{
	if (clone_state_shares_bucket(state) || state->pending_jump == JUMP_AFTER_TAKE_OVER)
		return EVIDENCE_NONE;
	if (!must_jump(listing, state) && has_foreign_token(listing, state))
		return EVIDENCE_FOREIGN_TOKEN;

	for (size_t i = 0; i < listing->count; i++)
		if (!listing->markers[i].nonce && listing->markers[i].count >= state->markers_from)
			return EVIDENCE_CONFLICT_MARKER;
	return EVIDENCE_NONE;
}

static bool is_in_use(const struct token *token)
{
	return token->bucket_count;
}

struct error *token_find_evidence(
	struct op *op, const struct token *token, enum clone_evidence *ret_evidence)
{
	struct marker_listing listing;
	struct clone_state state;
	*ret_evidence = EVIDENCE_NONE;
	if (!is_in_use(token))
		return NULL;

	TRY(list_markers(op, token, &listing));
	TRY(clone_state_get(op, token->engine, &state));
	*ret_evidence = evidence_in(&listing, &state);
	return NULL;
}

struct error *token_require_no_clone(struct op *op, const struct token *token)
{
	struct marker_listing listing;
	struct clone_state state;
	if (!is_in_use(token))
		return NULL;

	const uint64_t last_jump = token->last_jump;
	if (op->is_only_copy || token->periods_waited >= TOKEN_WAIT_PERIODS) {
		TRY(list_markers(op, token, &listing));
		TRY(clone_state_get(op, token->engine, &state));
		const bool has_waited =
			!must_jump(&listing, &state) && state.jumped_to == last_jump;
		if ((has_waited || op->is_only_copy) && !evidence_in(&listing, &state))
			return NULL;
	}
	return op_fail(op, ERR_CONFLICT,
		"removals from the bucket wait until it is clear that no clone uses it");
}

/* ---- A round ---- */

static void record_evidence(struct arena *arena, struct clone_state *state, const void *listing)
{
	if (!state->evidence)
		state->evidence = (uint8_t)evidence_in(listing, state);
}

struct advance {
	const struct marker_listing *listing;
	uint64_t revision; /* the revision of the clone state that the listing was compared with */
};

static void advance(struct arena *arena, struct clone_state *state, const void *context)
{
	const struct advance *from = context;
	if (state->revision != from->revision)
		return;

	state->count++;
	state->nonce = random_u64() | 1;
	if (!must_jump(from->listing, state))
		return;

	state->jumped_to = state->count =
		MAX_OF(state->count, from->listing->highest) + COUNTER_JUMP;
	if (state->pending_jump == JUMP_AFTER_TAKE_OVER)
		state->markers_from = state->count;
	state->pending_jump = JUMP_NONE;
	state->site_since_us = MAX_OF(state->site_since_us, site_changed_us(from->listing));
}

/* Writes the token to the buckets. A failure is a health finding only while the node is still
 * waiting, because a node that has finished its wait continues to remove content. */
static struct error *publish_token(
	struct op *op, const struct marker_listing *listing, const struct clone_state *state)
{
	const struct token *token = listing->token;
	struct error *err = publish(op, listing, state->count, state->nonce);
	if (err && (token->periods_waited < TOKEN_WAIT_PERIODS ||
			   token->last_jump != state->jumped_to))
		health_record(&token_is_refused, op, err);
	return err;
}

static struct error *end_period(struct op *op, struct token *token,
	const struct marker_listing *listing, struct clone_state state)
{
	/* The old token is written to the buckets before the next one is created, so that a store
	 * whose writes fail cannot overtake its clone unseen. */
	if (state.count && !must_jump(listing, &state))
		TRY(publish_token(op, listing, &state));
	TRY(remove_outdated(op, listing, &state));

	if (must_jump(listing, &state) || !token->last_count || token->last_count == state.count) {
		TRY(clone_state_change(op, token->engine, advance,
			&(struct advance){listing, state.revision}, &state));
		if (!state.count || clone_state_shares_bucket(&state))
			return NULL;
		TRY(publish_token(op, listing, &state));
	}

	if (token->last_jump != state.jumped_to)
		token->periods_waited = 0;
	token->last_jump = state.jumped_to;
	token->last_count = state.count;
	token->periods_waited += token->periods_waited < TOKEN_WAIT_PERIODS;
	return NULL;
}

static struct error *run_round(struct op *op, struct token *token, bool ends_period)
{
	struct marker_listing listing;
	struct clone_state state;
	TRY(list_markers(op, token, &listing));
	TRY(clone_state_change(op, token->engine, record_evidence, &listing, &state));

	if (clone_state_shares_bucket(&state))
		return NULL;
	if (state.evidence)
		return has_foreign_token(&listing, &state)
			       ? publish(op, &listing, listing.highest, 0)
			       : NULL;
	return ends_period ? end_period(op, token, &listing, state) : NULL;
}

struct error *token_round(struct op *op, struct token *token, bool ends_period)
{
	struct error *err = is_in_use(token) ? run_round(op, token, ends_period) : NULL;
	if (!err && ends_period)
		health_clear(&token_is_refused);
	/* A failed round restarts the wait, because the same outage may have kept the original from
	 * writing its conflict marker. */
	if (err && token->periods_waited < TOKEN_WAIT_PERIODS)
		token->periods_waited = 0;
	return err;
}
