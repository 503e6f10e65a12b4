/* Looks for two signs of a stolen login. First, a thief's list has many dead addresses, although
 * only a server that delivers directly learns that at once. Second, a thief sends much mail from a
 * network that the user has not used before. */

#include "mta/limits/suspicion.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/log.h"
#include "base/sync.h"
#include "mta/limits/brake.h"
#include "mta/limits/limits.h"
#include "net/peer.h"
#include "storage/schema/feature_level.h"
#include "users/activity/recorder.h"
#include "users/directory/accounts.h"

#define WINDOW_NS (3600 * NS_PER_S)
#define DAY_US (86400 * US_PER_S)
/* The brake is set at this many different unknown recipients, if they are also at least one in
 * UNKNOWN_SHARE of all results. */
#define UNKNOWN_MIN 30
#define UNKNOWN_SHARE 4
#define UNKNOWN_BITS 4096
#define FROM_NEW_NETWORKS_MIN 200
/* Once a login has sent to FROM_NEW_NETWORKS_MIN recipients, its networks are checked again after
 * every RECHECK_AFTER further recipients. */
#define RECHECK_AFTER 20
#define NETWORKS_MAX 16
#define HISTORY_ROWS_MAX 10000

struct network {
	uint64_t hash, recipients;
};

struct tally {
	uint64_t results, unknown;
	/* A bit for the hash of each unknown recipient, so that a program which keeps writing to
	 * one dead address counts once. */
	uint8_t seen[UNKNOWN_BITS / 8];
	uint64_t submitted, checked;
	/* The last element counts all further networks, and has no hash. */
	struct network networks[NETWORKS_MAX + 1];
};

static struct mutex lock = MUTEX_INIT;
static struct hash_map tallies; /* by account; the lock guards this and window_ends_ns */
static uint64_t window_ends_ns;

static bool is_watching(void)
{
	return sending_brake_is_on && features_allow(FEATURE_LEVEL_9);
}

/* The caller holds the lock. */
static struct tally *tally_of(struct account_id login)
{
	if (clock_monotonic_ns() >= window_ends_ns) {
		hash_map_free_values(&tallies, free);
		hash_map_init(&tallies);
		window_ends_ns = clock_monotonic_ns() + WINDOW_NS;
	}
	struct tally *tally = hash_map_find(&tallies, ID_SLICE(login));
	if (!tally)
		hash_map_put(&tallies, ID_SLICE(login), tally = HEAP_NEW(struct tally));
	return tally;
}

/* After a failure the tally stays, so that the next mail tries again. */
static struct error *set_brake(
	struct op *op, struct accounts *accounts, struct account_id login, const char *reason)
{
	TRY(brake_set(op, accounts, login, reason));
	AUTO_LOCK(&lock);
	*tally_of(login) = (struct tally){0};
	return NULL;
}

static void log_failure(struct op *op, struct account_id login, const struct error *err)
{
	if (err)
		log_warn(op, "sending-brake-failed", FIELD_ID("account", op, login.uuid),
			FIELD_ERROR(op, err));
}

/* ---- Unknown recipients ---- */

/* Returns the number of unknown recipients if it is suspicious, and otherwise 0. */
static uint64_t add_result(struct account_id login, struct slice recipient, bool is_unknown)
{
	const uint64_t bit = XXH3_64bits(recipient.ptr, recipient.len) % UNKNOWN_BITS;
	AUTO_LOCK(&lock);
	struct tally *tally = tally_of(login);
	tally->results++;
	if (!is_unknown || tally->seen[bit / 8] >> bit % 8 & 1)
		return 0;
	tally->seen[bit / 8] |= (uint8_t)(1U << bit % 8);
	tally->unknown++;
	return tally->unknown >= UNKNOWN_MIN && tally->unknown * UNKNOWN_SHARE >= tally->results
		       ? tally->unknown
		       : 0;
}

void suspicion_count_result(struct op *op, struct accounts *accounts, struct account_id login,
	struct slice recipient, bool is_unknown)
{
	const uint64_t unknown = is_watching() ? add_result(login, recipient, is_unknown) : 0;
	if (unknown)
		log_failure(op, login,
			set_brake(op, accounts, login,
				arena_printf(&op->arena,
					"%llu of its recipients within an hour did not exist",
					(unsigned long long)unknown)));
}

/* ---- New networks ---- */

/* A network is a /24 or a /48, because providers move their customers within those. */
static uint64_t network_of(struct peer_address peer)
{
	static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
	const bool is_v4 = memcmp(peer.key, mapped, sizeof(mapped)) == 0;
	return XXH3_64bits(peer.key, is_v4 ? 15 : 6) | 1;
}

static void record_network(struct arena *arena, struct account_id login, uint64_t hash)
{
	const struct sending_network row = {clock_realtime_us()};
	struct buf key = buf_in(arena);
	buf_append(&key, key_u32_row(arena, (uint32_t)(row.at_us / DAY_US)));
	buf_u64(&key, hash);
	if (recorder_is_open())
		recorder_put(&sending_network_table, ID_SLICE(login), buf_as_slice(&key),
			row_encode_in(arena, &sending_network_row, &row));
}

/* Returns whether the networks must be checked. *ret_networks is then a copy of the tally's
 * networks. */
static bool add_submission(struct arena *arena, struct account_id login, uint64_t hash,
	size_t recipients, struct network ret_networks[static NETWORKS_MAX + 1])
{
	AUTO_LOCK(&lock);
	struct tally *tally = tally_of(login);
	size_t at = 0;
	while (at < NETWORKS_MAX && tally->networks[at].hash && tally->networks[at].hash != hash)
		at++;
	if (at < NETWORKS_MAX && !tally->networks[at].hash) {
		tally->networks[at].hash = hash;
		record_network(arena, login, hash);
	}
	tally->networks[at].recipients += recipients;
	tally->submitted += recipients;
	if (tally->submitted < MAX_OF(FROM_NEW_NETWORKS_MIN, tally->checked + RECHECK_AFTER))
		return false;
	tally->checked = tally->submitted;
	for (size_t i = 0; i <= NETWORKS_MAX; i++)
		ret_networks[i] = tally->networks[i];
	return true;
}

/* A network is known if the login has sent from it before yesterday, so that a thief's network does
 * not become known at midnight. A login without such a history has no new networks. */
static struct error *check_networks(struct op *op, struct accounts *accounts,
	struct account_id login, struct network networks[static NETWORKS_MAX + 1])
{
	struct engine_rows history;
	TRY(engine_scan(mail_store_engine(accounts_store(accounts)), op, &sending_network_table,
		ID_SLICE(login), SLICE_NONE,
		key_u32_row(&op->arena, (uint32_t)(clock_realtime_us() / DAY_US) - 1),
		HISTORY_ROWS_MAX, true, READ_NORMAL, &history));
	for (size_t i = 0; i < history.count; i++) {
		struct reader key =
			reader_of(slice_from(history.rows[i].key, 1 + sizeof(uint32_t)));
		const uint64_t hash = reader_u64(&key);
		for (size_t k = 0; k < NETWORKS_MAX; k++)
			if (networks[k].hash == hash)
				networks[k].recipients = 0;
	}

	uint64_t from_new = 0;
	for (size_t k = 0; k <= NETWORKS_MAX; k++)
		from_new += networks[k].recipients;
	if (!history.count || from_new < FROM_NEW_NETWORKS_MIN)
		return NULL;
	return set_brake(op, accounts, login,
		arena_printf(&op->arena,
			"it has written to %llu recipients within an hour from a new network",
			(unsigned long long)from_new));
}

void suspicion_count_submission(struct op *op, struct accounts *accounts, struct account_id login,
	struct slice client, size_t recipients)
{
	struct network networks[NETWORKS_MAX + 1];
	struct peer_address peer;
	if (is_watching() && peer_address_parse(client, &peer) &&
		add_submission(&op->arena, login, network_of(peer), recipients, networks))
		log_failure(op, login, check_networks(op, accounts, login, networks));
}
