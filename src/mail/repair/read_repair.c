/* Repairs the damage that a read or a commit has found. */

#include "mail/store/internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "mail/repair/internal.h"
#include "mail/vault/internal.h"

/* The pause after a repair that fixed nothing. Without it, every read would try again. */
#define BACKOFF_NS (5 * NS_PER_S)
#define DAMAGED_MAX 10000

void mail_repair_note_damage(struct mail_store *store, struct account_id account)
{
	AUTO_LOCK(&store->lock);
	if (mail_settings.watch_rate && store->damaged.count < DAMAGED_MAX)
		hash_map_put(&store->damaged, ID_SLICE(account), store);
}

bool mail_repair_take_damaged(struct mail_store *store, struct account_id *ret_account)
{
	AUTO_LOCK(&store->lock);
	struct hash_cursor cursor = {0};
	struct slice key;
	return hash_map_next(&store->damaged, &cursor, &key, NULL) &&
	       uuid_from_slice(key, &ret_account->uuid) &&
	       hash_map_remove(&store->damaged, ID_SLICE(*ret_account));
}

static struct repair_backoff *backoff_of(struct mail_store *store, struct uuid subject)
{
	return &store->repair_backoffs[subject.bytes[15] % REPAIR_BACKOFFS];
}

static bool is_backing_off(struct mail_store *store, struct uuid subject)
{
	AUTO_LOCK(&store->lock);
	const struct repair_backoff *backoff = backoff_of(store, subject);
	return uuid_equal(backoff->subject, subject) && clock_monotonic_ns() < backoff->until_ns;
}

static void start_backoff(struct mail_store *store, struct uuid subject)
{
	AUTO_LOCK(&store->lock);
	*backoff_of(store, subject) =
		(struct repair_backoff){subject, clock_monotonic_ns() + BACKOFF_NS};
}

/* Read-only commands may use a weaker consistency level and a cached head. Repair writes, so it
 * must use neither. The cached head may be what is wrong, so the operation does not use it after
 * the repair either. */
#define BEGIN_REPAIR(op)                   \
	(op)->accepts_cached_head = false; \
	OP_MODE(op, allows_stale_read, false)

static struct error *repair_messages(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	bool *ret_repaired)
{
	struct account_repair_report report = {0};
	*ret_repaired = false;
	if (is_backing_off(store, mailbox.uuid))
		return NULL;
	BEGIN_REPAIR(op);
	TRY(repair_messages_by_log(op, store, account, mailbox, uids, &report));
	*ret_repaired = report.rows.fixed != 0;
	if (*ret_repaired) {
		mail_repair_note_damage(store, account);
		return NULL;
	}
	/* The rows may be intact after all: another repair has fixed them, or an expunge had
	 * removed them before our head showed it. The head is current now, so check again. */
	TRY(messages_have_rows(op, store, account, mailbox, uids, ret_repaired));
	if (*ret_repaired)
		return NULL;
	start_backoff(store, mailbox.uuid);
	log_error(op, "message-rows-damaged", FIELD_ID("mailbox", op, mailbox.uuid));
	return NULL;
}

static struct error *repair_account(struct op *op, struct mail_store *store,
	struct account_id account, bool with_maps, bool *ret_repaired)
{
	struct account_repair_report report = {0};
	struct repair_scope scope = {
		.parts = REPAIR_ROWS | (with_maps ? REPAIR_MAPS : 0), .leaves_pending = true};
	*ret_repaired = false;
	if (is_backing_off(store, account.uuid))
		return NULL;
	BEGIN_REPAIR(op);
	TRY(mail_store_repair_parts(op, store, account, &scope, &report));
	*ret_repaired = report.rows.fixed || report.maps_fixed;
	if (*ret_repaired)
		mail_repair_note_damage(store, account);
	else
		start_backoff(store, account.uuid);
	return NULL;
}

static bool repair_deletions(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t from)
{
	struct account_repair_report report = {0};
	struct arena_mark mark = arena_mark(&op->arena);
	BEGIN_REPAIR(op);
	struct error *err =
		op_release(op, mark, repair_vault_by_log(op, store, account, from, &report));
	if (err && err->kind != ERR_NOT_FOUND)
		log_info(op, "vault-unchecked", FIELD_ID("account", op, account.uuid),
			FIELD_ERROR(op, err));
	return report.rows.fixed != 0;
}

void mail_repair_attach(struct mail_store *store)
{
	static const struct repair_hook hook = {
		repair_messages, repair_account, repair_deletions, vault_finish_purge};
	store->repair = &hook;
}
