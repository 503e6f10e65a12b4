/* Reads and writes legal holds. */

#include "mail/store/transaction.h"
#include "mail/store/account/legal_hold.h"

#include "base/clock.h"
#include "mail/store/follow.h"

void retention_scopes(struct arena *arena, struct account_id account, struct slice address,
	struct slice ret_scopes[static RETENTION_SCOPES])
{
	struct slice domain = slice_from(address, slice_find_char(address, '@') + 1);
	ret_scopes[0] = slice_from_cstr(uuid_text(arena, account.uuid));
	ret_scopes[1] = domain.len ? domain : RETENTION_SERVER;
	ret_scopes[2] = RETENTION_SERVER;
}

struct error *legal_hold_set(struct op *op, struct engine *engine, struct slice scope, bool is_held)
{
	const struct legal_hold hold = {clock_realtime_us()};
	struct mutation row = {.table = &retention_table,
		.partition = scope,
		.key = key_kind_row(&op->arena, RETENTION_HOLD),
		.version = hold.since_us,
		.is_delete = !is_held};
	struct engine_row before;
	bool found;
	TRY(engine_get(engine, op, row.table, scope, row.key, READ_NORMAL, &found, &before));
	if (found)
		row.version = MAX_OF(row.version, before.version + 1);
	if (is_held)
		row.value = row_encode_in(&op->arena, &legal_hold_row, &hold);
	TRY(engine_write(engine, op, &row, 1, DURABLE_EVERYWHERE));
	TRY(legal_hold_find(op, engine, &scope, 1, &found));
	return found == is_held
		       ? NULL
		       : op_fail(op, ERR_INVALID,
				 "a later change of this hold has won; check the clocks of "
				 "the nodes, and try again");
}

/* A damaged row counts as a hold. */
struct error *legal_hold_find(struct op *op, struct engine *engine, const struct slice *scopes,
	size_t count, bool *ret_is_held)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count);
	for (size_t i = 0; i < count; i++)
		reads[i] = (struct engine_read){
			&retention_table, scopes[i], key_kind_row(&op->arena, RETENTION_HOLD)};
	TRY(engine_get_many(engine, op, reads, count, READ_NORMAL));
	*ret_is_held = false;
	for (size_t i = 0; i < count; i++)
		*ret_is_held |= reads[i].found;
	return NULL;
}

struct hold_reads {
	bool exists; /* the account exists */
	size_t reads[RETENTION_SCOPES];
};

/* Returns the position of the scope's read, which it adds if there is none yet. */
static size_t ask_for_scope(
	struct arena *arena, struct engine_read *reads, size_t *inout_count, struct slice scope)
{
	size_t at = 0;
	while (at < *inout_count && !slice_equal(reads[at].partition, scope))
		at++;
	if (at == *inout_count)
		reads[(*inout_count)++] = (struct engine_read){
			&retention_table, scope, key_kind_row(arena, RETENTION_HOLD)};
	return at;
}

struct error *accounts_are_on_hold(struct op *op, struct mail_store *store,
	const struct account_id *accounts, size_t count, bool *ret_is_held)
{
	struct arena *arena = &op->arena;
	struct engine_read *reads =
		ARENA_ARRAY(arena, struct engine_read, count * RETENTION_SCOPES + 1);
	struct hold_reads *asked = ARENA_ARRAY(arena, struct hold_reads, count + 1);
	size_t read_count = 0;
	for (size_t i = 0; i < count; i++) {
		struct account_status facts;
		struct slice scopes[RETENTION_SCOPES];
		struct error *err = account_status_get(op, store, accounts[i], &facts);
		if (err && err->kind == ERR_NOT_FOUND)
			continue;
		TRY(err);
		asked[i].exists = true;
		retention_scopes(arena, accounts[i], facts.address, scopes);
		for (size_t j = 0; j < RETENTION_SCOPES; j++)
			asked[i].reads[j] = ask_for_scope(arena, reads, &read_count, scopes[j]);
	}
	TRY(engine_get_many(mail_store_engine(store), op, reads, read_count, READ_NORMAL));
	for (size_t i = 0; i < count; i++) {
		ret_is_held[i] = false;
		for (size_t j = 0; asked[i].exists && j < RETENTION_SCOPES; j++)
			ret_is_held[i] |= reads[asked[i].reads[j]].found;
	}
	return NULL;
}

struct error *account_is_on_hold(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_is_held)
{
	*ret_is_held = false;
	return accounts_are_on_hold(op, store, &account, 1, ret_is_held);
}

struct error *legal_hold_keep(
	struct op *op, struct mail_store *store, struct account_id account, struct slice content)
{
	bool is_held;
	TRY(account_is_on_hold(op, store, account, &is_held));
	if (!is_held)
		return NULL;
	/* Both steps are in one commit, so no client sees the message in the folder. */
	struct mail_step steps[] = {{MAIL_APPEND, .append = {.path = SLICE("INBOX"),
							  .content = content,
							  .ignores_quota = true}},
		{MAIL_EXPUNGE, .of_append = steps}};
	return mailbox_transact(op, store,
		&(struct mail_transaction){
			.account = account, .steps = steps, .count = ARRAY_SIZE(steps)});
}
