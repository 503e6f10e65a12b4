#include "jobs/backup/losses.h"

#include "jobs/backup/saved_account.h"

#define LISTED_MAX 1000

struct losses {
	const struct run_read_options *reading;
	const struct backup_entry *entry;
	const char *title;
	bool lacks_rows; /* the account's rows are damaged, so the lost messages are unknown */
	const struct message **messages; /* the lost messages not yet found in an older run */
	size_t count;
};

#define REPORT(op, losses, format, ...)   \
	(losses)->reading->report_damage( \
		arena_printf(&(op)->arena, "%s: " format, (losses)->title, __VA_ARGS__))

static bool has_content(
	const struct saved_account *account, const struct hash_map *damaged, struct slice id)
{
	return hash_map_find(&account->contents, id) && !hash_map_find(damaged, id);
}

static struct error *list_lost(struct op *op, struct losses *losses, struct saved_account *account,
	const struct hash_map *damaged)
{
	struct error *err =
		losses->entry->index_length
			? saved_account_read(op, losses->reading->store, losses->entry, account)
			: NULL;
	losses->lacks_rows = !losses->entry->index_length || err || account->damage;
	for (size_t i = 0; !err && i < account->message_count; i++) {
		const struct saved_message *saved = &account->messages[i];
		const struct message *message = &saved->message;
		if (!saved->folder ||
			(has_content(account, damaged, ID_SLICE(message->id)) &&
				has_content(account, damaged, ID_SLICE(message->blob_id))))
			continue;
		*ARENA_PUSH(&op->arena, losses->messages, losses->count) = message;
		if (losses->count <= LISTED_MAX)
			REPORT(op, losses, "run %u lacks " SLICE_FMT ", UID %u",
				losses->reading->manifest->run.number,
				SLICE_ARG(saved->folder->path), message->uid);
	}
	if (losses->count > LISTED_MAX)
		REPORT(op, losses, "it lacks %zu more messages", losses->count - LISTED_MAX);
	return backup_error_is_damage(err) ? NULL : err;
}

/* Removes from the list the messages that the older run can restore. Their content is read to be
 * sure, because that run may use the same damaged pack. */
static struct error *drop_found(
	struct op *op, struct losses *losses, const struct saved_account *older)
{
	struct backup_store *store = losses->reading->store;
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = losses->count; i-- > 0;) {
		const struct message *message = losses->messages[i];
		struct slice records;
		struct error *err =
			saved_content_read(op, store, older, message->id.uuid, &records);
		if (!err && !ID_EQUAL(message->id, message->blob_id))
			err = saved_content_read(op, store, older, message->blob_id.uuid, &records);
		if (!err)
			losses->messages[i] = losses->messages[--losses->count];
		TRY(op_release(op, mark, backup_error_is_damage(err) ? NULL : err));
	}
	return NULL;
}

static struct error *search_run(struct op *op, struct losses *losses, const struct run_name *run,
	struct saved_account *older)
{
	struct backup_store *store = losses->reading->store;
	const size_t before = losses->count;
	struct run_manifest manifest;
	struct backup_entry entry;
	TRY(run_manifest_read(op, store, run->object, &manifest));
	TRY(run_find_account(op, store, &manifest, losses->entry->id, SLICE_NONE, &entry));
	if (!entry.index_length || entry.is_removed)
		return NULL;
	TRY(saved_account_read(op, store, &entry, older));
	TRY(drop_found(op, losses, older));
	const char *command = arena_printf(&op->arena,
		"after a restore, and if mail that was deleted or purged since may come back too, "
		"run holdfastctl restore-account %s --run %u",
		losses->title, run->number);
	if (losses->lacks_rows && !older->damage)
		REPORT(op, losses, "run %u has this account; %s", run->number, command);
	else if (losses->count < before)
		REPORT(op, losses, "run %u has %zu of these messages; %s", run->number,
			before - losses->count, command);
	losses->lacks_rows &= older->damage != NULL;
	return NULL;
}

/* Searches older runs for the lost messages, newest first. A run that cannot be read is skipped. */
static struct error *search_older(struct op *op, struct losses *losses)
{
	struct run_list runs;
	TRY(runs_list(op, losses->reading->store, &runs));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = runs.count; i-- > 0 && (losses->count || losses->lacks_rows);) {
		struct saved_account older;
		if (runs.items[i].number >= losses->reading->manifest->run.number)
			continue;
		saved_account_init(&older);
		struct error *err = search_run(op, losses, &runs.items[i], &older);
		saved_account_done(&older);
		if (backup_error_is_refusal(err))
			REPORT(op, losses, "run %u was not searched: %s", runs.items[i].number,
				error_chain(&op->arena, err));
		TRY(op_release(op, mark, err && error_is_outage(err) ? err : NULL));
	}
	if (losses->count)
		REPORT(op, losses, "no older run has %zu of these messages", losses->count);
	return NULL;
}

struct error *backup_report_losses(struct op *op, const struct run_read_options *reading,
	const struct backup_entry *entry, const struct hash_map *damaged)
{
	struct losses losses = {
		.reading = reading, .entry = entry, .title = entry_title(&op->arena, entry)};
	struct saved_account account;
	saved_account_init(&account);
	struct error *err = list_lost(op, &losses, &account, damaged);
	if (!err)
		err = search_older(op, &losses);
	saved_account_done(&account);
	return err;
}
