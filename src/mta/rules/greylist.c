/* The action greylist (RFC 6647): it defers the first attempt from a network, sender and recipient.
 * The state is in a table, so a retry may reach any node. */

#include "base/clock.h"
#include "base/keyed_hash.h"
#include "base/digest.h"
#include "storage/engine/engine.h"
#include "mail/store/store.h"
#include "mta/mailauth/spf.h"
#include "mta/rules/rule.h"
#include "storage/schema/rules.h"

#define DAY_US (86400 * US_PER_S)
#define DELAY_DEFAULT_MS (5 * 60 * 1000)
#define DELAY_MAX_MS (12 * 3600 * 1000)
/* A first attempt without a retry is forgotten after this time. */
#define RETRY_WINDOW_US (2 * DAY_US)

static struct error *parse_greylist(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	action->number = DELAY_DEFAULT_MS;
	return node ? parse_duration(p, node, DELAY_MAX_MS, &action->number) : NULL;
}

/* A large sender retries from another address, so the /24 or /64 network counts. */
static struct slice triplet_of(struct rule_run *run, const struct ip_address *client)
{
	struct buf text = buf_in(&run->op->arena);
	uint8_t *digest = arena_alloc(&run->op->arena, SHA256_SIZE);
	buf_slice(&text, slice_of(client->bytes, client->len == 4 ? 3 : 8));
	buf_slice(&text, run_address(run, run->facts->sender).text);
	buf_slice(&text, run_recipient(run).text);
	sha256_of(buf_as_slice(&text), digest);
	keyed_hash_digest(digest);
	return slice_of(digest, SHA256_SIZE);
}

static struct error *apply_greylist(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	const struct rule_client *client = &run->facts->client;
	struct op *op = run->op;
	struct engine *engine = mail_store_engine(run->rules->options.store);
	struct ip_address address;
	if (!client_is_stranger(client) || client->is_gateway ||
		!ip_address_parse(client->address, &address))
		return NULL;
	struct mutation put = {.table = &greylist_table,
		.partition = triplet_of(run, &address),
		.key = key_kind_row(&op->arena, 0)};
	struct greylisting state = {0};
	struct engine_row row;
	bool found;
	struct error *err = engine_get(
		engine, op, put.table, put.partition, put.key, READ_NORMAL, &found, &row);
	if (!err && found)
		err = row_decode(op, &greylisting_row, row.value, &state);
	/* A damaged row is replaced, which only delays the sender once more. */
	if (err && err->kind != ERR_CORRUPT)
		return err;
	uint64_t now_us = put.version = clock_realtime_us();
	bool is_new = err || (!state.passed_us && now_us > state.first_us + RETRY_WINDOW_US);
	if (is_new)
		state = (struct greylisting){.first_us = now_us};
	bool passes = state.passed_us || now_us >= state.first_us + action->number * 1000;
	/* Writing the row again extends its lifetime. */
	bool is_renewed = passes && now_us > state.passed_us + DAY_US;
	if (is_renewed)
		state.passed_us = now_us;
	put.value = row_encode_in(&op->arena, &greylisting_row, &state);
	if ((is_new || is_renewed) && !run->facts->is_dry_run)
		TRY(engine_write(engine, op, &put, 1, RELAXED));
	run->match = passes ? SLICE("passed") : SLICE("deferred");
	if (!passes) {
		decision->verdict = VERDICT_DEFER;
		decision->reply = SLICE("451 4.7.1 Greylisted, try again later");
	}
	return NULL;
}

const struct action_kind greylist_actions[] = {
	{"greylist", AT_STAGE(STAGE_RCPT), ACTION_WAITS | ACTION_IS_BARE | ACTION_IS_FOR_STRANGERS,
		parse_greylist, apply_greylist},
	{0},
};
