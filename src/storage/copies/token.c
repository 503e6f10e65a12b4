#include "storage/copies/token.h"

#include <xxhash.h>

#include "base/health.h"
#include "base/random.h"
#include "storage/copies/installation.h"
#include "storage/engine/sites.h"

/* Stores have no common error for a quota, so the finding names both causes. */
HEALTH_SIGNAL(token_is_refused, HEALTH_STORAGE, 3,
	"the bucket refuses the store's token, so nothing is removed from it; raise the bucket's "
	"quota, or check the permissions of s3.access_key. To make room instead, stop every other "
	"copy of this store, purge mail from the vault, and run `holdfastctl gc --only-copy`");

/* A leap also passes the tokens that a failover has lost while they were on their way to a bucket.
 */
#define LEAP 1000

struct marker {
	struct blob_store *bucket;
	struct slice name;
	uint64_t count, nonce;
};

/* The tokens and notes of this installation and data centre. */
struct sighting {
	const struct token *token;
	const char *prefix; /* of new names */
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
	struct arena *arena, struct sighting *seen, struct marker marker, struct uuid id)
{
	const struct slice prefix = slice_from_cstr(prefix_of(arena, seen->token->engine, id));
	if (!slice_starts_with(marker.name, prefix))
		return;

	struct slice rest = slice_from(marker.name, prefix.len), count;
	if (!slice_split(&rest, '_', &count) || !slice_parse_u64(count, &marker.count) ||
		!slice_parse_u64(rest, &marker.nonce) || marker.count > INT64_MAX)
		return;
	*ARENA_PUSH(arena, seen->markers, seen->count) = marker;
	seen->highest = MAX_OF(seen->highest, marker.count);
}

/* The record must be read after this, or another node's new token would look foreign. */
static struct error *look(struct op *op, const struct token *token, struct sighting *ret_seen)
{
	struct installation_ids ids;
	TRY(installation_ids_get(op, token->engine, &ids));
	*ret_seen = (struct sighting){token, prefix_of(&op->arena, token->engine, ids.items[0])};

	for (size_t b = 0; b < token->bucket_count; b++) {
		struct slice *names;
		size_t count;
		TRY(token->markers->list(op, token->buckets[b], &names, &count));
		for (size_t i = 0; i < count; i++)
			for (size_t k = 0; k < ids.count; k++)
				add_if_ours(&op->arena, ret_seen,
					(struct marker){token->buckets[b], names[i]}, ids.items[k]);
	}
	return NULL;
}

/* Writes the marker to each bucket that lacks it. */
static struct error *publish(
	struct op *op, const struct sighting *seen, uint64_t count, uint64_t nonce)
{
	const struct token *token = seen->token;
	const char *name = arena_printf(&op->arena, "%s%llu_%llu", seen->prefix,
		(unsigned long long)count, (unsigned long long)nonce);
	for (size_t b = 0; b < token->bucket_count; b++) {
		bool is_there = false;
		for (size_t i = 0; i < seen->count; i++)
			is_there |= seen->markers[i].bucket == token->buckets[b] &&
				    slice_equal(seen->markers[i].name, slice_from_cstr(name));
		if (!is_there)
			TRY(token->markers->put(op, token->buckets[b], name));
	}
	return NULL;
}

static struct error *remove_outdated(
	struct op *op, const struct sighting *seen, const struct standing *standing)
{
	for (size_t i = 0; i < seen->count; i++) {
		const struct marker *marker = &seen->markers[i];
		if (marker->count < (marker->nonce ? standing->count : standing->notes_from))
			TRY(seen->token->markers->remove(
				op, marker->bucket, arena_cstr(&op->arena, marker->name)));
	}
	return NULL;
}

/* ---- Signs ---- */

/* A data centre that was out may have got its rows back from another, without the last ones. */
static uint64_t site_since_us(const struct sighting *seen)
{
	struct sites *sites = seen->token->engine->sites;
	return sites_are_several(sites) ? sites_get(sites, sites_local(sites)).since_us : 0;
}

static bool must_leap(const struct sighting *seen, const struct standing *standing)
{
	return standing->leap || site_since_us(seen) > standing->site_since_us;
}

static bool has_foreign_token(const struct sighting *seen, const struct standing *standing)
{
	for (size_t i = 0; i < seen->count; i++) {
		const struct marker *marker = &seen->markers[i];
		if (marker->nonce && marker->count >= standing->count &&
			marker->nonce != standing->nonce)
			return true;
	}
	return false;
}

static enum standing_sign sign_of(const struct sighting *seen, const struct standing *standing)
{
	if (standing_shares_bucket(standing) || standing->leap == LEAP_AFTER_TAKE_OVER)
		return SIGN_NONE;
	if (!must_leap(seen, standing) && has_foreign_token(seen, standing))
		return SIGN_TOKEN;

	for (size_t i = 0; i < seen->count; i++)
		if (!seen->markers[i].nonce && seen->markers[i].count >= standing->notes_from)
			return SIGN_NOTE;
	return SIGN_NONE;
}

static bool is_in_use(const struct token *token)
{
	return token->bucket_count && features_allow(FEATURE_STANDING);
}

struct error *token_find_sign(
	struct op *op, const struct token *token, enum standing_sign *ret_sign)
{
	struct sighting seen;
	struct standing standing;
	*ret_sign = SIGN_NONE;
	if (!is_in_use(token))
		return NULL;

	TRY(look(op, token, &seen));
	TRY(standing_get(op, token->engine, &standing));
	*ret_sign = sign_of(&seen, &standing);
	return NULL;
}

struct error *token_require_calm(struct op *op, const struct token *token)
{
	struct sighting seen;
	struct standing standing;
	if (!is_in_use(token))
		return NULL;

	const uint64_t leapt_to = token->leapt_to;
	if (op->is_only_copy || token->calm_periods >= TOKEN_CALM_PERIODS) {
		TRY(look(op, token, &seen));
		TRY(standing_get(op, token->engine, &standing));
		const bool has_waited =
			!must_leap(&seen, &standing) && standing.leapt_to == leapt_to;
		if ((has_waited || op->is_only_copy) && !sign_of(&seen, &standing))
			return NULL;
	}
	return op_fail(op, ERR_CONFLICT,
		"removals from the bucket wait until it is clear that no clone uses it");
}

/* ---- A round ---- */

static void record_sign(struct arena *arena, struct standing *standing, const void *seen)
{
	if (!standing->sign)
		standing->sign = (uint8_t)sign_of(seen, standing);
}

struct advance {
	const struct sighting *seen;
	uint64_t revision; /* of the record that the sighting was compared with */
};

static void advance(struct arena *arena, struct standing *standing, const void *context)
{
	const struct advance *from = context;
	if (standing->revision != from->revision)
		return;

	standing->count++;
	standing->nonce = random_u64() | 1;
	if (!must_leap(from->seen, standing))
		return;

	standing->leapt_to = standing->count = MAX_OF(standing->count, from->seen->highest) + LEAP;
	if (standing->leap == LEAP_AFTER_TAKE_OVER)
		standing->notes_from = standing->count;
	standing->leap = LEAP_NONE;
	standing->site_since_us = MAX_OF(standing->site_since_us, site_since_us(from->seen));
}

/* A node that has finished its wait goes on removing, so a refusal is no finding there. */
static struct error *publish_token(
	struct op *op, const struct sighting *seen, const struct standing *standing)
{
	const struct token *token = seen->token;
	struct error *err = publish(op, seen, standing->count, standing->nonce);
	if (err &&
		(token->calm_periods < TOKEN_CALM_PERIODS || token->leapt_to != standing->leapt_to))
		health_record(&token_is_refused, op, err);
	return err;
}

static struct error *end_period(
	struct op *op, struct token *token, const struct sighting *seen, struct standing standing)
{
	/* The old token is in the buckets before the next exists, so that a store whose writes fail
	 * cannot overtake its clone unseen. */
	if (standing.count && !must_leap(seen, &standing))
		TRY(publish_token(op, seen, &standing));
	TRY(remove_outdated(op, seen, &standing));

	if (must_leap(seen, &standing) || !token->last_count ||
		token->last_count == standing.count) {
		TRY(standing_change(op, token->engine, advance,
			&(struct advance){seen, standing.revision}, &standing));
		if (!standing.count || standing_shares_bucket(&standing))
			return NULL;
		TRY(publish_token(op, seen, &standing));
	}

	if (token->leapt_to != standing.leapt_to)
		token->calm_periods = 0;
	token->leapt_to = standing.leapt_to;
	token->last_count = standing.count;
	token->calm_periods += token->calm_periods < TOKEN_CALM_PERIODS;
	return NULL;
}

static struct error *run_round(struct op *op, struct token *token, bool ends_period)
{
	struct sighting seen;
	struct standing standing;
	TRY(look(op, token, &seen));
	TRY(standing_change(op, token->engine, record_sign, &seen, &standing));

	if (standing_shares_bucket(&standing))
		return NULL;
	if (standing.sign)
		return has_foreign_token(&seen, &standing) ? publish(op, &seen, seen.highest, 0)
							   : NULL;
	return ends_period ? end_period(op, token, &seen, standing) : NULL;
}

struct error *token_round(struct op *op, struct token *token, bool ends_period)
{
	struct error *err = is_in_use(token) ? run_round(op, token, ends_period) : NULL;
	if (!err && ends_period)
		health_clear(&token_is_refused);
	/* The same outage may have kept a running site from answering. */
	if (err && token->calm_periods < TOKEN_CALM_PERIODS)
		token->calm_periods = 0;
	return err;
}
