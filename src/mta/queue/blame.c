#include "mta/queue/blame.h"

#include <xxhash.h>

#include "node/health_share.h"
#include "mta/queue/internal.h"

HEALTH_SHARE(stuck, .concern = HEALTH_QUEUE, .subjects = 3, .percent = 10,
	.problem = "outgoing mail cannot leave this server or its relay",
	.advice = "see holdfastctl queue list, and check any relay (outbound.relay, "
		  "outbound.ca_file)");
HEALTH_SHARE(refused, .concern = HEALTH_QUEUE, .subjects = 5, .percent = 50,
	.problem = "many domains refuse our mail or cannot be reached",
	.advice = "check that the address is on no block list, that port 25 is open outwards, and "
		  "holdfastctl domain dns DOMAIN --check");

HEALTH_SHARE(shunned, .concern = HEALTH_QUEUE, .subjects = 5, .percent = 50,
	.problem = "one provider refuses all our mail",
	.advice = "follow its reply, and check holdfastctl domain dns DOMAIN --check");

HEALTH_SHARE(empty_sender_refused, .concern = HEALTH_QUEUE, .subjects = 3, .percent = 90,
	.problem = "a relay refuses bounces and automatic replies, which have the empty sender",
	.advice = "set outbound.relay_bounce_domain, or the route's bounce_domain, to a domain "
		  "that the relay accepts");

/* A deferral counts only while the mail's age is in this range: after greylisting is over, but not
 * for all the days of retries. */
#define DEFERRAL_FROM_MS UINT64_C(1800000)
#define DEFERRAL_UNTIL_MS (8 * DEFERRAL_FROM_MS)
#define RELAY_PREFIX SLICE("relay:")

/* Returns the name of the recipient's route if that route has a relay. */
static struct slice relay_of(struct op *op, struct queue *queue, const struct queue_item *item,
	const struct queue_recipient *one)
{
	const struct slice destination =
		schedule_route(op, queue, queue_item_origin(item), one->address, item->group.route)
			.destination;
	return slice_starts_with(destination, RELAY_PREFIX)
		       ? slice_from(destination, RELAY_PREFIX.len)
		       : SLICE_NONE;
}

static bool has_status(const struct queue_recipient *one, const char *prefix)
{
	return slice_starts_with(one->status, slice_from_cstr(prefix));
}

static bool has_peer_reply(const struct queue_recipient *one, const char *prefix)
{
	return one->peer.len && slice_starts_with(one->reply, slice_from_cstr(prefix));
}

/* Has a store, a rule, the signer or a route of this server failed? */
static bool has_failed_here(const struct queue_recipient *one)
{
	return (has_status(one, "4.3.0") || has_status(one, "4.3.5")) && !has_peer_reply(one, "4");
}

/* Without an enhanced status code, only the reply's text distinguishes a mistyped address from a
 * block list. */
static bool speaks_of_recipient(struct op *op, struct slice reply)
{
	static const char *const words[] = {"unknown", "no such", "not found", "not exist",
		"unrouteable", "mailbox", "user", "invalid", "quota"};
	const char *text = arena_cstr(&op->arena, reply);
	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		if (strcasestr(text, words[i]))
			return true;
	return false;
}

/* Was the mail refused because of its sender, and not because of the recipient's address or
 * mailbox, or the size or form of the message? */
static bool is_refused_for_sender(struct op *op, const struct queue_recipient *one)
{
	if (one->state != QUEUE_FAILED || !has_peer_reply(one, "5"))
		return false;
	if (has_status(one, "5.0."))
		return !has_peer_reply(one, "552") && !speaks_of_recipient(op, one->reply);
	return has_status(one, "5.7.") || has_status(one, "5.1.7") || has_status(one, "5.1.8");
}

bool blame_is_block(struct op *op, const struct queue_recipient *one, bool is_down)
{
	if (is_down)
		return has_peer_reply(one, "5");
	if (!is_refused_for_sender(op, one))
		return false;
	const char *text = arena_cstr(&op->arena, one->reply);
	return strcasestr(text, "block") || strcasestr(text, "listed") ||
	       strcasestr(text, "blacklist");
}

static bool is_deferred_for_sender(struct op *op, const struct queue_recipient *one)
{
	return one->state == QUEUE_PENDING && has_peer_reply(one, "4") &&
	       (has_status(one, "4.7.") || has_status(one, "4.1.8") ||
		       (has_status(one, "4.0.") && !speaks_of_recipient(op, one->reply)));
}

static bool is_turned_away_by_relay(struct op *op, const struct queue_recipient *one)
{
	return is_refused_for_sender(op, one) || is_deferred_for_sender(op, one) ||
	       (has_status(one, "4.3.") && has_peer_reply(one, "4"));
}

/* Has TLS or the connection failed after the host's greeting? */
static bool has_broken_session(const struct queue_recipient *one)
{
	return one->state == QUEUE_PENDING && !has_peer_reply(one, "4") &&
	       (has_status(one, "4.7.5") || has_status(one, "4.4.2"));
}

static struct slice domain_of(struct slice address)
{
	const char *at = address.len ? memrchr(address.ptr, '@', address.len) : NULL;
	return at ? slice_from(address, (size_t)(at - address.ptr)) : address;
}

/* Does the failure count against this server? Bounces and automatic replies do not count, because
 * strangers have chosen their addresses. A dead domain is tried for days, so only the first attempt
 * counts, and a 4xx greeting may be greylisting. One mail to an old list of addresses counts
 * once. */
static bool counts_against_us(struct op *op, const struct queue_item *item,
	const struct queue_recipient *one, bool is_down)
{
	return item->group.sender.len && item->number == 0 &&
	       (is_refused_for_sender(op, one) ||
		       (item_age_ms(item) >= DEFERRAL_FROM_MS &&
			       item_age_ms(item) < DEFERRAL_UNTIL_MS &&
			       is_deferred_for_sender(op, one)) ||
		       (is_down && item->group.attempts <= 1 && !has_peer_reply(one, "4")));
}

#define PROVIDERS 256
#define REFUSALS_IN_A_ROW 10

/* A provider has many MX hosts, whose names end in the same two labels. */
static uint64_t provider_of(struct slice peer)
{
	const size_t end = slice_find_char(peer, '[');
	size_t start = end;
	for (unsigned dots = 0; start && dots < 2;)
		dots += AT(peer, --start) == '.';
	return XXH3_64bits(SPAN(peer, start, end - start), end - start);
}

/* Refusals are also counted by provider, because a large provider hosts few of the domains but may
 * get much of the mail. */
static void count_for_provider(struct op *op, const struct queue_recipient *one)
{
	static struct mutex lock = MUTEX_INIT;
	static struct refusals {
		uint64_t provider, first_domain, count;
		/* The provider has refused mail for several domains, or its reply names a block
		 * list. */
		bool concerns_all_mail;
	} all[PROVIDERS];
	if (!one->peer.len)
		return;
	const struct slice name = domain_of(one->address);
	const uint64_t provider = provider_of(one->peer), domain = XXH3_64bits(name.ptr, name.len);
	struct refusals *its = &all[provider % PROVIDERS];

	AUTO_LOCK(&lock);
	if (one->state == QUEUE_DELIVERED) {
		if (its->provider == provider && its->concerns_all_mail)
			health_share_record(&shunned, op, NULL);
		its->count = its->provider == provider ? 0 : its->count;
		return;
	}

	if (its->provider != provider || !its->count)
		*its = (struct refusals){provider, domain};
	its->concerns_all_mail |= domain != its->first_domain || blame_is_block(op, one, false);
	if (++its->count > REFUSALS_IN_A_ROW && its->concerns_all_mail)
		health_share_record(&shunned, op,
			op_fail(op, ERR_UNAVAILABLE, SLICE_FMT ": " SLICE_FMT, SLICE_ARG(one->peer),
				SLICE_ARG(one->reply)));
}

static void count_empty_sender(struct op *op, struct queue *queue, const struct queue_item *item,
	const struct queue_recipient *one)
{
	const bool is_delivered = one->state == QUEUE_DELIVERED;
	const struct slice relay = is_delivered || is_refused_for_sender(op, one)
					   ? relay_of(op, queue, item, one)
					   : SLICE_NONE;
	if (relay.len)
		health_share_record(&empty_sender_refused, op,
			is_delivered
				? NULL
				: op_fail(op, ERR_UNAVAILABLE, "route " SLICE_FMT ": " SLICE_FMT,
					  SLICE_ARG(relay), SLICE_ARG(one->reply)));
}

void blame_count(struct op *op, struct queue *queue, const struct queue_item *item,
	const struct queue_recipient *changed, size_t count, bool is_down)
{
	if (!count || queue_item_is_local(item))
		return;
	const struct queue_recipient *one = changed;
	for (size_t i = 0; i < count; i++)
		if (changed[i].state == QUEUE_DELIVERED)
			one = &changed[i];
	if (!item->group.sender.len)
		count_empty_sender(op, queue, item, one);
	const bool may_be_relay = is_down || has_broken_session(one) ||
				  (item->group.sender.len && is_turned_away_by_relay(op, one));
	const struct slice relay = may_be_relay ? relay_of(op, queue, item, one) : SLICE_NONE;
	if (one->state == QUEUE_DELIVERED) {
		health_share_record(&stuck, op, NULL);
		health_share_record(&refused, op, NULL);
		count_for_provider(op, one);
	} else if (relay.len) {
		/* A relay that answers may be refusing only this mail, so all attempts of one mail
		 * count once. */
		const bool affects_all =
			is_down || (has_broken_session(one) && has_status(one, "4.7.5"));
		health_share_record_for(&stuck, op,
			affects_all ? SLICE_NONE : uuid_as_slice(&item->id),
			op_fail(op, ERR_UNAVAILABLE, "route " SLICE_FMT ": " SLICE_FMT,
				SLICE_ARG(relay), SLICE_ARG(one->reply)));
	} else if (has_failed_here(one)) {
		health_share_record(
			&stuck, op, op_fail(op, ERR_UNAVAILABLE, SLICE_FMT, SLICE_ARG(one->reply)));
	} else if (counts_against_us(op, item, one, is_down)) {
		/* Refusals of one tenant's mail are no fault of the server, however many domains
		 * refuse it. */
		const bool is_tenants =
			slice_starts_with(item->group.flow, SLICE(QUEUE_TENANT_PREFIX)) &&
			!is_down && !blame_is_block(op, one, false);
		if (!is_tenants && has_peer_reply(one, "5"))
			count_for_provider(op, one);
		health_share_record_for(&refused, op,
			is_tenants ? item->group.flow : domain_of(one->address),
			op_fail(op, ERR_UNAVAILABLE, SLICE_FMT, SLICE_ARG(one->reply)));
	}
}

bool blame_is_remote(struct queue *queue, const struct queue_item *item)
{
	AUTO_OP(op, "queue");
	if (item->is_damaged || queue_item_is_local(item) || queue->carrier.is_local_only ||
		queue_config.holds_outbound)
		return false;
	for (size_t i = 0; i < item->recipient_count; i++) {
		const struct queue_recipient *one = &item->recipients[i];
		if (one->state == QUEUE_PENDING &&
			(recipient_order(item, one) == ORDER_HOLD || has_failed_here(one) ||
				relay_of(&op, queue, item, one).len))
			return false;
	}
	return true;
}
