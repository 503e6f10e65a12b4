/* Keeps the secret of each running import of a domain in a file of the data directory. */

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hex.h"
#include "base/text_file.h"
#include "jobs/migrate/domain/domain_import.h"
#include "jobs/migrate/files/files.h"
#include "storage/blob/blob_sealed.h"
#include "storage/engine/row_cipher.h"

#define PREFIX "IMPORT_SECRET-"
/* With a content key, the file has this mark and then an envelope in hexadecimal. */
#define ENCRYPTED "\x01"

static const char *path_of(struct op *op, const char *directory, struct uuid run)
{
	return arena_printf(&op->arena, "%s/" PREFIX "%s", directory, uuid_text(&op->arena, run));
}

struct error *import_secret_write(
	struct op *op, const char *directory, struct uuid run, struct slice secret)
{
	const char *path = path_of(op, directory, run);
	if (row_cipher_is_on()) {
		TRY(blob_reencrypt_value(op, (struct blob_id){run}, secret, &secret));
		secret = slice_printf(&op->arena, ENCRYPTED "%s", hex_format(&op->arena, secret));
	}
	struct error *err = file_write(op, path, O_CREAT | O_EXCL, secret);
	if (err && errno == ENOENT)
		error_reclassify(err, ERR_NOT_FOUND);
	return err ? err : file_sync(op, directory);
}

static struct error *decrypt(
	struct op *op, struct uuid run, struct slice hex, struct slice *ret_secret)
{
	char *stored = arena_alloc(&op->arena, hex.len / 2 + 1);
	if (!hex_parse(hex, stored, hex.len / 2))
		return op_fail(op, ERR_INVALID, "the file is damaged");
	TRY(error_reclassify(blob_open_value(op, (struct blob_id){run},
				     slice_of(stored, hex.len / 2), ret_secret),
		ERR_INVALID));
	*ret_secret = slice_of(arena_cstr(&op->arena, *ret_secret), ret_secret->len);
	return NULL;
}

struct error *import_secret_read(
	struct op *op, const char *directory, struct uuid run, struct slice *ret_secret)
{
	struct error *err = text_file_read(
		op, path_of(op, directory, run), 3 * DOMAIN_IMPORT_SECRET_MAX, ret_secret);
	if (!err && slice_starts_with(*ret_secret, SLICE(ENCRYPTED)))
		err = decrypt(op, run, slice_from(*ret_secret, 1), ret_secret);
	return err ? op_wrap(op, err, "the import's credentials are lost; start it again") : NULL;
}

struct error *import_secret_remove(struct op *op, const char *directory, struct uuid run)
{
	const char *path = path_of(op, directory, run);
	return unlink(path) != 0 && errno != ENOENT ? file_error(op, "remove", path)
						    : file_sync(op, directory);
}

struct error *import_secret_list(
	struct op *op, const char *directory, struct uuid **ret_runs, size_t *ret_count)
{
	struct file_list files = {0};
	*ret_runs = NULL;
	*ret_count = 0;
	TRY(file_list_add(op, directory, &files));
	for (size_t i = 0; i < files.count; i++) {
		const struct slice name = slice_from_cstr(files.items[i].name);
		struct uuid run;
		if (slice_starts_with(name, SLICE(PREFIX)) &&
			uuid_parse(slice_from(name, strlen(PREFIX)), &run))
			*ARENA_PUSH(&op->arena, *ret_runs, *ret_count) = run;
	}
	return NULL;
}
