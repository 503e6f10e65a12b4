/* Counts wrong passwords in leaky buckets, which are kept in a table of fixed size. */

#include "users/auth/guess_limit.h"

#include <arpa/inet.h>

#include "users/auth/known_clients.h"
#include "users/auth/login_name.h"
#include "users/auth/settings.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/random.h"
#include "base/sync.h"
#include "users/directory/account.h"
#include "net/networks.h"
#include "net/peer.h"

METRIC_COUNTER(refusals, "auth_limited_total",
	"Logins refused without a check after too many wrong passwords");

#define SETS 16384
#define WAYS 8
#define GUESSES_KEPT 4
#define KNOWN_FACTOR 10
#define LOCKS_LISTED_MAX 100
#define LOGGED_NAME_MAX 320

struct bucket {
	uint64_t key;
	uint64_t empty_ns; /* when the bucket will have forgotten every failure */
			   /* The remaining fields are used only for PER_NAME. */
	uint64_t user;
	uint8_t network[16];
	uint32_t guesses[GUESSES_KEPT]; /* keyed hashes, too short to identify a password */
};

struct limit {
	uint64_t key;
	uint64_t failures; /* 0: no limit applies */
};

enum { PER_NAME, PER_ADDRESS, PER_USER, LIMIT_COUNT };
static const char *const setting_names[] = {
	"auth.failures_per_name", "auth.failures_per_address", "auth.failures_per_user"};

/* The user and the client address of a login attempt, with the limits that apply. */
struct attempt {
	struct account_id account; /* nil: no user has the name */
	uint64_t user;
	struct peer_address peer;
	struct limit limits[LIMIT_COUNT];
};

static struct mutex lock = MUTEX_INIT;
static struct bucket buckets[SETS][WAYS]; /* under lock */
static uint8_t secret[32];

static void make_secret(void)
{
	random_bytes(secret, sizeof(secret));
}

static uint64_t hash_of(struct slice first, struct slice second)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	uint8_t digest[SHA256_SIZE];
	uint64_t number;
	pthread_once(&once, make_secret);
	struct sha256 *hash = sha256_new();
	sha256_add(hash, slice_of(secret, sizeof(secret)));
	sha256_add(hash, first);
	sha256_add(hash, second);
	sha256_end(hash, digest);
	memcpy(&number, digest, sizeof(number));
	return number;
}

/* A failed lookup is only logged. The limits then apply as they do to an unknown user or client. */
static void log_failure(struct op *op, const struct error *err)
{
	if (err && err->kind != ERR_NOT_FOUND && !op->has_to_wait)
		log_info(op, "login-limit-lookup-failed", FIELD_ERROR(op, err));
}

/* All login names of a user share the same buckets. The keys depend on the stored password, so a
 * new password lifts the locks on every node. */
static struct attempt attempt_at(
	struct op *op, const struct auth_backend *backend, struct slice name)
{
	struct login login = {0};
	name = login_name_qualify(op, name);
	if (backend->accounts)
		log_failure(op, account_find_login(op, backend->accounts, name, &login));
	if (ID_IS_NIL(login.account))
		return (struct attempt){
			.user = hash_of(SLICE("name"), login.address.len ? login.address : name)};
	return (struct attempt){login.account, hash_of(ID_SLICE(login.account), login.password)};
}

/* Sets the attempt's limits. The limits per address and per user do not apply to a user's known
 * clients or to webmail hosts, so the failures of other clients cannot lock them out. A known
 * client also gets a higher limit per name. A webmail host does not, because anyone can be behind
 * it. */
static void choose_limits(struct attempt *attempt)
{
	struct slice network = slice_of(attempt->peer.key, sizeof(attempt->peer.key));
	bool is_shared =
		networks_contain(slice_from_cstr(login_config.webmail_hosts), attempt->peer.text);
	bool is_known = !is_shared && login_config.failures_per_name &&
			known_client_has(attempt->account, &attempt->peer);
	bool is_apart = is_shared || is_known;
	attempt->limits[PER_NAME] = (struct limit){
		hash_of(network, slice_of(&attempt->user, sizeof(attempt->user))) + is_known,
		login_config.failures_per_name * (is_known ? KNOWN_FACTOR : 1)};
	attempt->limits[PER_ADDRESS] = (struct limit){
		hash_of(network, SLICE("")), is_apart ? 0 : login_config.failures_per_address};
	attempt->limits[PER_USER] =
		(struct limit){attempt->user, is_apart ? 0 : login_config.failures_per_user};
}

/* Describes the attempt. Returns false if no limit applies. */
static bool describe(struct op *op, const struct auth_backend *backend, struct guesser who,
	struct attempt *ret_attempt)
{
	struct peer_address peer;
	if ((!login_config.failures_per_name && !login_config.failures_per_address &&
		    !login_config.failures_per_user) ||
		!peer_address_parse(slice_from_cstr(who.address), &peer))
		return false;
	*ret_attempt = attempt_at(op, backend, who.name);
	ret_attempt->peer = peer;
	choose_limits(ret_attempt);
	return true;
}

/* Loads the user's known clients. Only a failed login causes this read. An unknown name causes it
 * too, so that timing does not reveal which users exist. */
static void recall_logins(
	struct op *op, const struct auth_backend *backend, struct attempt *attempt)
{
	if (backend->accounts)
		log_failure(op, known_clients_load(op, backend->accounts, attempt->account));
	choose_limits(attempt);
}

/* Returns the key's bucket, or else the emptiest bucket of its set. The caller holds the lock. */
static struct bucket *place_of(uint64_t key)
{
	struct bucket *set = buckets[key % SETS], *emptiest = set;
	for (size_t i = 0; i < WAYS; i++) {
		if (set[i].key == key)
			return &set[i];
		if (set[i].empty_ns < emptiest->empty_ns)
			emptiest = &set[i];
	}
	return emptiest;
}

/* The time in which one failure is forgotten. */
static uint64_t step_ns(struct limit limit)
{
	return login_config.failure_window_ms * NS_PER_MS / limit.failures;
}

/* Returns how long the limit still blocks logins, or 0 if the limit is not reached. The caller
 * holds the lock. */
static uint64_t wait_ns(struct limit limit)
{
	const struct bucket *bucket = place_of(limit.key);
	if (!limit.failures || bucket->key != limit.key)
		return 0;
	uint64_t full_ns = clock_monotonic_ns() + (limit.failures - 1) * step_ns(limit);
	return bucket->empty_ns - MIN_OF(bucket->empty_ns, full_ns);
}

/* Returns the first limit that is reached. If no limit is reached, `setting` is NULL. */
static struct login_lock lock_of(const struct attempt *attempt)
{
	AUTO_LOCK(&lock);
	for (size_t i = 0; i < LIMIT_COUNT; i++) {
		uint64_t left_ns = wait_ns(attempt->limits[i]);
		if (left_ns)
			return (struct login_lock){"", setting_names[i], left_ns / NS_PER_S + 1};
	}
	return (struct login_lock){0};
}

/* The caller holds the lock. */
static struct bucket *take_bucket(const struct attempt *attempt, size_t kind)
{
	uint64_t key = attempt->limits[kind].key;
	struct bucket *bucket = place_of(key);
	if (bucket->key != key) {
		*bucket = (struct bucket){.key = key, .user = kind == PER_NAME ? attempt->user : 0};
		memcpy(bucket->network, attempt->peer.key, sizeof(bucket->network));
	}
	return bucket;
}

bool guess_is_allowed(struct op *op, const struct auth_backend *backend, struct guesser who)
{
	struct attempt attempt;
	if (!describe(op, backend, who, &attempt) || !lock_of(&attempt).setting)
		return true;
	recall_logins(op, backend, &attempt);
	if (!lock_of(&attempt).setting)
		return true;
	metric_add(&refusals, 1);
	/* Create a PER_NAME bucket although nothing is counted, so that the helpdesk also sees a
	 * client that is locked out by the failures of other clients. */
	AUTO_LOCK(&lock);
	if (!ID_IS_NIL(attempt.account))
		take_bucket(&attempt, PER_NAME);
	return false;
}

/* Counts a failure, or returns false if the guess repeats a recent guess. `guess` is 0 if the
 * password is unknown. */
static bool count_failure(const struct attempt *attempt, uint32_t guess)
{
	AUTO_LOCK(&lock);
	uint32_t *guesses = take_bucket(attempt, PER_NAME)->guesses;
	if (guess) {
		for (size_t i = 0; i < GUESSES_KEPT; i++)
			if (guesses[i] == guess)
				return false;
		memmove(guesses + 1, guesses, (GUESSES_KEPT - 1) * sizeof(*guesses));
		guesses[0] = guess;
	}
	uint64_t now_ns = clock_monotonic_ns();
	for (size_t i = 0; i < LIMIT_COUNT; i++) {
		if (!attempt->limits[i].failures)
			continue;
		struct bucket *bucket = take_bucket(attempt, i);
		bucket->empty_ns = MAX_OF(bucket->empty_ns, now_ns) + step_ns(attempt->limits[i]);
	}
	return true;
}

void guess_was_wrong(struct op *op, const struct auth_backend *backend, struct guesser who,
	struct slice password)
{
	struct attempt attempt;
	if (!describe(op, backend, who, &attempt))
		return;
	recall_logins(op, backend, &attempt);
	struct slice key = slice_of(&attempt.limits[PER_NAME].key, sizeof(uint64_t));
	if (!count_failure(&attempt, password.len ? (uint32_t)hash_of(key, password) : 0))
		return;
	const char *reached = lock_of(&attempt).setting;
	if (reached)
		log_info(op, "login-limit-reached", FIELD_TEXT("peer", who.address),
			FIELD_SLICE("user", slice_range(who.name, 0, LOGGED_NAME_MAX)),
			FIELD_TEXT("limit", reached));
}

/* ---- For the helpdesk ---- */

static size_t copy_buckets(struct arena *arena, uint64_t user, struct bucket **ret_copies)
{
	struct bucket *copies = NULL;
	size_t count = 0;
	AUTO_LOCK(&lock);
	for (size_t set = 0; set < SETS; set++)
		for (size_t way = 0; way < WAYS; way++)
			if (buckets[set][way].user == user)
				*ARENA_PUSH(arena, copies, count) = buckets[set][way];
	*ret_copies = copies;
	return count;
}

static void peer_of(const struct bucket *bucket, struct peer_address *ret_peer)
{
	struct sockaddr_in6 address = {.sin6_family = AF_INET6};
	memcpy(&address.sin6_addr, bucket->network, sizeof(bucket->network));
	/* The bucket has only the client's /64, and masking turns ::1 into the unspecified
	 * address. */
	if (IN6_IS_ADDR_UNSPECIFIED(&address.sin6_addr))
		address.sin6_addr = in6addr_loopback;
	peer_address_from((const struct sockaddr *)&address, ret_peer);
}

size_t guess_list_locks(struct op *op, const struct auth_backend *backend, struct slice name,
	struct login_lock **ret_locks)
{
	struct attempt attempt = attempt_at(op, backend, name);
	struct login_lock *locks = ARENA_ARRAY(&op->arena, struct login_lock, LOCKS_LISTED_MAX);
	struct bucket *tried;
	size_t tried_count = copy_buckets(&op->arena, attempt.user, &tried);
	attempt.limits[PER_USER] = (struct limit){attempt.user, login_config.failures_per_user};
	locks[0] = lock_of(&attempt);
	size_t count = locks[0].setting != NULL;
	for (size_t i = 0; i < tried_count && count < LOCKS_LISTED_MAX; i++) {
		peer_of(&tried[i], &attempt.peer);
		choose_limits(&attempt);
		attempt.limits[PER_USER].failures = 0;
		locks[count] = lock_of(&attempt);
		/* A client that has become known uses a new bucket, so its earlier bucket is
		 * skipped. */
		if (locks[count].setting && tried[i].key == attempt.limits[PER_NAME].key)
			locks[count++].client = arena_printf(&op->arena, "%s", attempt.peer.text);
	}
	*ret_locks = locks;
	return count;
}

void guess_forget(struct op *op, const struct auth_backend *backend, struct slice name)
{
	uint64_t user = attempt_at(op, backend, name).user;
	AUTO_LOCK(&lock);
	for (size_t set = 0; set < SETS; set++)
		for (size_t way = 0; way < WAYS; way++)
			if (buckets[set][way].user == user || buckets[set][way].key == user)
				buckets[set][way].empty_ns = 0;
}
