/* Keeps the known clients in a table of fixed size. The table is separate from that of wrong
 * passwords, so that guessing cannot evict a known client. */

#include "users/auth/known_clients.h"

#include <xxhash.h>

#include "base/clock.h"
#include "base/sync.h"
#include "mail/store/store.h"
#include "users/activity/last_login.h"
#include "users/directory/accounts.h"

#define SETS 16384
#define WAYS 8
#define KNOWN_US (US_PER_S * 86400 * 30)

struct client {
	uint64_t key, login_us;
};

static struct mutex lock = MUTEX_INIT;
static struct client clients[SETS][WAYS]; /* under lock */

static uint64_t key_of(struct account_id account, const struct peer_address *peer)
{
	return XXH3_64bits_withSeed(
		peer->key, sizeof(peer->key), XXH3_64bits(&account, sizeof(account)));
}

/* Returns the key's entry, or else the oldest entry of its set. The caller holds the lock. */
static struct client *place_of(uint64_t key)
{
	struct client *set = clients[key % SETS], *oldest = set;
	for (size_t i = 0; i < WAYS; i++) {
		if (set[i].key == key)
			return &set[i];
		if (set[i].login_us < oldest->login_us)
			oldest = &set[i];
	}
	return oldest;
}

static void add(struct account_id account, struct slice address, uint64_t login_us)
{
	struct peer_address peer;
	if (ID_IS_NIL(account) || !peer_address_parse(address, &peer))
		return;
	uint64_t key = key_of(account, &peer);
	AUTO_LOCK(&lock);
	struct client *client = place_of(key);
	if (client->key != key || client->login_us < login_us)
		*client = (struct client){key, login_us};
}

void known_client_add(struct account_id account, const char *address)
{
	add(account, slice_from_cstr(address), clock_realtime_us());
}

bool known_client_has(struct account_id account, const struct peer_address *peer)
{
	uint64_t key = key_of(account, peer);
	AUTO_LOCK(&lock);
	const struct client *client = place_of(key);
	return client->key == key && client->login_us + KNOWN_US > clock_realtime_us();
}

struct error *known_clients_load(
	struct op *op, struct accounts *accounts, struct account_id account)
{
	struct last_login *logins;
	size_t count;
	TRY(last_login_list(
		op, mail_store_engine(accounts_store(accounts)), account, &logins, &count));
	for (size_t i = 0; i < count; i++)
		add(account, logins[i].client, logins[i].at_us);
	return NULL;
}
