/* Derives the state of each data centre from the orders, and answers questions about it. */

#include "storage/engine/sites_private.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/clock.h"

void sites_free(struct sites *sites)
{
	if (!sites)
		return;
	mutex_done(&sites->lock);
	free(sites->orders);
	free(sites);
}

static int compare_orders(const void *left, const void *right)
{
	const struct site_order *a = left, *b = right;
	if (a->stamp != b->stamp)
		return a->stamp < b->stamp ? -1 : 1;
	return (a->site << 16 | a->kind << 8 | a->heir) - (b->site << 16 | b->kind << 8 | b->heir);
}

static void follow_order(struct site *site, const struct site_order *order)
{
	enum site_state before = site->state;
	switch ((enum site_order_kind)order->kind) {
	case ORDER_FAILOVER:
	case ORDER_REMOVED:
		site->state = order->kind == ORDER_FAILOVER ? SITE_OUT : SITE_REMOVED;
		site->heir = order->heir;
		site->is_draining = false;
		break;
	case ORDER_RETURNED:
		site->state = SITE_RETURNED;
		break;
	case ORDER_REJOINED:
		site->state = before == SITE_RETURNED ? SITE_IN : before;
		site->is_draining = false;
		break;
	case ORDER_DRAIN:
		site->is_draining = before == SITE_IN;
		site->heir = site->is_draining ? order->heir : site->heir;
		break;
	}
	if (site->state != before)
		site->since_us = order->at_us;
}

bool sites_take_order(struct sites *sites, const struct site_order *order)
{
	uint64_t digest = 0;
	if (sites->order_count &&
		bsearch(order, sites->orders, sites->order_count, sizeof(*order), compare_orders))
		return false;
	*HEAP_PUSH(sites->orders, sites->order_count) = *order;
	qsort(sites->orders, sites->order_count, sizeof(*order), compare_orders);
	for (unsigned i = 0; i < SITES_MAX; i++) {
		sites->items[i].state = SITE_IN;
		sites->items[i].is_draining = false;
	}
	for (size_t i = 0; i < sites->order_count; i++) {
		const struct site_order *one = &sites->orders[i];
		const uint8_t rest[] = {one->site, one->kind, one->heir};
		follow_order(&sites->items[one->site], one);
		digest = XXH3_64bits_withSeed(rest, sizeof(rest), digest + one->stamp);
	}
	sites->digest = digest;
	return true;
}

unsigned sites_count(struct sites *sites)
{
	return sites ? sites->count : 1;
}

unsigned sites_local(struct sites *sites)
{
	return sites ? sites->local : 0;
}

struct site sites_get(struct sites *sites, unsigned number)
{
	if (!sites)
		return (struct site){.is_configured = true, .answers = true};
	AUTO_LOCK(&sites->lock);
	struct site site = sites->items[number];
	site.name = sites->names[number];
	site.answers = site.is_configured && sites->silences[number] < SILENCES_MAX;
	return site;
}

bool sites_find(struct sites *sites, struct slice name, unsigned *ret_number)
{
	unsigned count = sites ? sites->count : 0;
	for (*ret_number = 0; *ret_number < count; ++*ret_number)
		if (slice_equal(name, slice_from_cstr(sites->names[*ret_number])))
			return true;
	return false;
}

const char *site_state_name(enum site_state state)
{
	static const char *const names[] = {[SITE_IN] = "in",
		[SITE_OUT] = "out",
		[SITE_RETURNED] = "returned",
		[SITE_REMOVED] = "removed"};
	return names[state];
}

bool sites_is_lost(struct sites *sites, unsigned number)
{
	if (number == sites_local(sites))
		return false;
	enum site_state state = sites_get(sites, number).state;
	return state == SITE_OUT || state == SITE_REMOVED;
}

unsigned sites_heir(struct sites *sites, unsigned number)
{
	for (unsigned hops = 0; hops < SITES_MAX; hops++) {
		const struct site site = sites_get(sites, number);
		if (!site.is_draining && !sites_is_lost(sites, number))
			return number;
		number = site.heir;
	}
	return sites_local(sites);
}

static bool is_required(struct sites *sites, unsigned number)
{
	return sites_get(sites, number).is_configured && !sites_is_lost(sites, number);
}

size_t sites_required(struct sites *sites, const char *ret_names[static SITES_MAX])
{
	size_t count = 0;
	ret_names[count++] = sites_get(sites, sites_local(sites)).name;
	for (unsigned i = 0; i < sites_count(sites); i++)
		if (i != sites_local(sites) && is_required(sites, i))
			ret_names[count++] = sites_get(sites, i).name;
	return count;
}

bool sites_any_is_out(struct sites *sites)
{
	for (unsigned i = 0; sites_digest(sites) && i < sites_count(sites); i++)
		if (sites_get(sites, i).is_configured && sites_is_lost(sites, i))
			return true;
	return false;
}

bool sites_are_settled(struct sites *sites)
{
	for (unsigned i = 0; i < sites_count(sites); i++) {
		const struct site site = sites_get(sites, i);
		if (site.state != (site.is_configured ? SITE_IN : SITE_REMOVED))
			return false;
	}
	return true;
}

bool sites_are_cut(struct sites *sites)
{
	if (!sites)
		return false;
	for (unsigned i = 0; i < sites->count; i++)
		if (is_required(sites, i) && !sites_get(sites, i).answers)
			return true;
	if (sites_any_is_out(sites))
		return false;
	AUTO_LOCK(&sites->lock);
	return sites->link_failures >= SILENCES_MAX;
}

bool sites_lack_local_rows(struct sites *sites, const char **ret_via)
{
	*ret_via = NULL;
	if (!sites_digest(sites) || sites_get(sites, sites->local).state == SITE_IN)
		return false;
	if (!sites_any_is_out(sites))
		return true;
	for (unsigned i = 0; i < sites->count && !*ret_via; i++) {
		const struct site site = sites_get(sites, i);
		if (site.is_configured && site.state == SITE_IN)
			*ret_via = site.name;
	}
	/* If every other data centre is out, this one's replicas are all that is left. */
	return *ret_via != NULL;
}

uint64_t sites_digest(struct sites *sites)
{
	return sites ? sites->digest : 0;
}

uint64_t sites_work_digest(struct sites *sites)
{
	uint8_t configured[SITES_MAX] = {0};
	for (unsigned i = 0; i < sites_count(sites); i++)
		configured[i] = sites_get(sites, i).is_configured;
	return XXH3_64bits_withSeed(configured, sizeof(configured), sites_digest(sites));
}

void sites_note_local_write(struct sites *sites)
{
	if (!sites)
		return;
	AUTO_LOCK(&sites->lock);
	sites->local_write_ns = clock_boottime_ns() + 1;
}

bool sites_wrote_locally_since(struct sites *sites, uint64_t since_ns)
{
	return sites && sites->local_write_ns > since_ns;
}

void sites_count_unsent_message(struct sites *sites)
{
	if (sites)
		sites->unsent_messages++;
}

void sites_forget_unsent_messages(struct sites *sites)
{
	if (sites)
		sites->unsent_messages = 0;
}

uint64_t sites_unsent_messages(struct sites *sites)
{
	return sites ? sites->unsent_messages : 0;
}
