/* Whatever a destination holds, reading it ends in a value or an error. The input is read as a
 * sealed object and as records, and its rows as those of an account's image. */

#include "jobs/backup/pack.h"
#include "jobs/backup/settings.h"
#include "mail/image/image.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct error *take_row(
	struct op *op, struct image_writer *writer, const struct backup_row *stored)
{
	struct mutation row;
	struct mutations derived = {.arena = &op->arena};
	TRY(backup_row_mutation(op, stored, &row));
	return image_writer_add(op, writer, &row, &derived);
}

static void read_records(struct op *op, struct slice bytes)
{
	struct image_writer *writer = image_writer_new(NULL, (struct account_id){0});
	struct backup_records records = backup_records_of(op, bytes);
	struct backup_record record;
	while (backup_record_next(&records, &record)) {
		struct reader uses =
			reader_of(record.kind == RECORD_ENTRY ? record.entry.packs : SLICE_NONE);
		for (uint64_t pack, used, parsed; backup_next_pack_use(&uses, &pack, &used);)
			if (!pack_name_parse(pack_name(&op->arena, pack), &parsed) ||
				parsed != pack)
				__builtin_trap();
		if (record.kind == RECORD_ROW && take_row(op, writer, &record.row))
			break;
	}
	image_writer_free(writer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct backup_store *store;
	struct slice plain;
	backup_config.directory = "/nonexistent"; /* it is never read */
	if (backup_store_open(&op, &store))
		__builtin_trap();
	bool is_sealed =
		!backup_store_unseal(&op, store, (struct uuid){0}, slice_of(data, size), &plain);
	read_records(&op, is_sealed ? plain : slice_of(data, size));
	backup_store_close(store);
	return 0;
}
