#include "jobs/backup/staging.h"

#include "node/disk_room.h"
#include "jobs/backup/directory.h"
#include "jobs/backup/part.h"
#include "jobs/backup/take.h"
#include "storage/checkpoint/checkpoint.h"
#include "base/file.h"

static const char *parent(struct arena *arena)
{
	return arena_printf(arena, "%s/" CHECKPOINTS_FOLDER, disk_data_directory());
}

const char *backup_staging_path(struct arena *arena, struct uuid id)
{
	return arena_printf(arena, "%s/staging-%s", parent(arena), uuid_text(arena, id));
}

struct error *backup_staging_create(struct op *op, struct uuid id)
{
	TRY(disk_require_room(op, NULL, 0));
	TRY(file_make_folder(op, parent(&op->arena)));
	/* The server creates all folders itself, so that it owns them and can remove the files that
	 * holdfastctl writes there as root. */
	return backup_directory_prepare(op, backup_staging_path(&op->arena, id));
}

struct error *backup_stage_account(struct op *op, struct mail_store *mails,
	struct blob_store *stored, struct account_id account, const char *path)
{
	const struct backup_source source = {.mails = mails, .stored = stored, .only = account};
	const struct backup_run run = {
		.format = BACKUP_FORMAT_FIRST, .id = uuid_v7(), .number = 1, .account_parts = 1};
	struct backup_store *store = backup_store_new_directory(path);
	struct error *err = NULL;
	for (uint32_t number = 0; !err && number <= run.account_parts + 1; number++) {
		struct backup_part *part = backup_part_new(&source, store, &run, number);
		for (bool is_done = false; !err && !is_done;)
			err = backup_part_step(op, part, &is_done);
		backup_part_free(part);
	}
	if (!err)
		err = backup_run_finish(op, store, &run);
	backup_store_close(store);
	return err;
}
