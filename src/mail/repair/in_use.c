#include "mail/repair/in_use.h"

#include <stdlib.h>

#include "base/clock.h"

/* An account is in use so long after somebody last did something with it. */
#define USED_NS (10 * 60 * NS_PER_S)
/* So that what follows its changes has come to what is new. */
#define FIRST_NS (2 * NS_PER_S)
/* After damage was met the rate is so many times as high, for so long. */
#define HURRY_FACTOR 20
#define HURRY_NS (60 * NS_PER_S)
/* One account is a reason to hurry for so long, and then none for so long. */
#define URGENT_NS (5 * 60 * NS_PER_S)
#define CALM_NS (3600 * NS_PER_S)

void in_use_init(struct in_use *in_use, const struct in_use_terms *terms)
{
	in_use->terms = terms;
	mutex_init(&in_use->lock);
	condition_init(&in_use->wake);
	hash_map_init(&in_use->accounts);
}

static struct used_account *next_of(const struct in_use *in_use, struct hash_cursor *cursor)
{
	struct slice key;
	void *account;
	return hash_map_next(&in_use->accounts, cursor, &key, &account) ? account : NULL;
}

void in_use_done(struct in_use *in_use)
{
	struct hash_cursor cursor = {0};
	for (struct used_account *account; (account = next_of(in_use, &cursor));)
		free(account);
	hash_map_done(&in_use->accounts);
	condition_done(&in_use->wake);
	mutex_done(&in_use->lock);
}

void *in_use_note(struct in_use *in_use, struct account_id account)
{
	uint64_t now_ns = clock_monotonic_ns();
	struct used_account *noted = hash_map_find(&in_use->accounts, ID_SLICE(account));
	if (!noted && in_use->accounts.count < in_use->terms->most) {
		noted = heap_alloc(in_use->terms->size);
		noted->account = account;
		noted->due_ns = now_ns + FIRST_NS;
		hash_map_put(&in_use->accounts, ID_SLICE(account), noted);
		condition_signal(&in_use->wake);
	}
	if (noted)
		noted->used_ns = now_ns;
	return noted;
}

void in_use_hurry(struct in_use *in_use, struct account_id account)
{
	uint64_t now_ns = clock_monotonic_ns();
	struct used_account *noted = hash_map_find(&in_use->accounts, ID_SLICE(account));
	if (!noted)
		return;
	if (!noted->urgent_until_ns || noted->urgent_until_ns + CALM_NS < now_ns)
		noted->urgent_until_ns = now_ns + URGENT_NS;
	if (noted->urgent_until_ns <= now_ns)
		return;
	noted->is_damaged = true;
	noted->due_ns = MIN_OF(noted->due_ns, now_ns);
	in_use->hurry_until_ns = now_ns + HURRY_NS;
	condition_signal(&in_use->wake);
}

/* Where there is more to do than the rate allows, damaged ones come first, then those that nobody
 * has looked at. */
static bool is_before(const struct used_account *a, const struct used_account *b, uint64_t now_ns)
{
	bool are_due = a->due_ns <= now_ns && b->due_ns <= now_ns;
	if (are_due && a->is_damaged != b->is_damaged)
		return a->is_damaged;
	return are_due && a->is_seen != b->is_seen ? b->is_seen : a->due_ns < b->due_ns;
}

/* Lets go of one that nobody uses any more. */
static struct used_account *find_first(struct in_use *in_use)
{
	struct hash_cursor cursor = {0};
	struct used_account *first = NULL, *unused = NULL;
	uint64_t now_ns = clock_monotonic_ns();
	for (struct used_account *account; (account = next_of(in_use, &cursor));) {
		if (account->used_ns + USED_NS < now_ns)
			unused = account;
		else if (!first || is_before(account, first, now_ns))
			first = account;
	}
	if (unused)
		hash_map_remove(&in_use->accounts, ID_SLICE(unused->account));
	free(unused);
	return first;
}

bool in_use_take(struct in_use *in_use, void *ret_account)
{
	AUTO_LOCK(&in_use->lock);
	while (!in_use->is_stopping) {
		struct used_account *first = *in_use->terms->rate ? find_first(in_use) : NULL;
		uint64_t now_ns = clock_monotonic_ns();
		if (first && first->due_ns <= now_ns) {
			memcpy(ret_account, first, in_use->terms->size);
			first->is_damaged = false;
			if (!first->round_ns)
				first->round_ns = first->due_ns;
			return true;
		}
		/* The setting may be changed meanwhile. */
		uint64_t until_ns = now_ns + IN_USE_ROUND_NS;
		condition_wait_until(&in_use->wake, &in_use->lock,
			first ? MIN_OF(first->due_ns, until_ns) : until_ns);
	}
	return false;
}

void *in_use_give_back(struct in_use *in_use, struct account_id account, bool is_seen)
{
	struct used_account *noted = hash_map_find(&in_use->accounts, ID_SLICE(account));
	noted->is_seen |= is_seen;
	noted->due_ns = clock_monotonic_ns();
	if (!is_seen)
		return noted;
	metric_set(in_use->terms->round, (int64_t)((noted->due_ns - noted->round_ns) / NS_PER_S));
	noted->round_ns = 0;
	/* What this round had passed before may be damaged too. */
	noted->due_ns += noted->is_damaged ? FIRST_NS : IN_USE_ROUND_NS;
	return noted;
}

bool in_use_pace(struct in_use *in_use, size_t count)
{
	uint64_t begun_ns = clock_monotonic_ns();
	uint64_t wait_ns = count * NS_PER_S / MAX_OF(*in_use->terms->rate, (uint64_t)1);
	AUTO_LOCK(&in_use->lock);
	while (!in_use->is_stopping) {
		bool hurries = begun_ns < in_use->hurry_until_ns;
		uint64_t until_ns = begun_ns + (hurries ? wait_ns / HURRY_FACTOR : wait_ns);
		if (clock_monotonic_ns() >= until_ns)
			return true;
		condition_wait_until(&in_use->wake, &in_use->lock, until_ns);
	}
	return false;
}

void in_use_stop(struct in_use *in_use)
{
	AUTO_LOCK(&in_use->lock);
	in_use->is_stopping = true;
	condition_broadcast(&in_use->wake);
}
