#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/blob/blob.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

#define MAGIC_SIZE 8

static const struct blob_id id = {0};
static char folder[] = "/tmp/holdfast-fuzz-XXXXXX";
static char paths[3][128]; /* two levels of folders, and the file of `id` */
static struct blob_store *store;

static void tear_down(void)
{
	store->ops->close(store);
	for (size_t i = ARRAY_SIZE(paths); i-- > 0;)
		assert(remove(paths[i]) == 0);
	assert(remove(folder) == 0);
}

static void set_up(struct op *op)
{
	assert(mkdtemp(folder));
	snprintf(paths[0], sizeof(paths[0]), "%s/00", folder);
	snprintf(paths[1], sizeof(paths[1]), "%s/00/00", folder);
	snprintf(paths[2], sizeof(paths[2]), "%s/00/00/%s", folder, uuid_text(&op->arena, id.uuid));
	assert(mkdir(paths[0], 0700) == 0 && mkdir(paths[1], 0700) == 0);
	assert(!blob_file_open(op, folder, 0, &store));
	assert(atexit(tear_down) == 0);
}

static void check_content(struct op *op, struct slice file, struct slice content)
{
	uint8_t digest[SHA256_SIZE];
	sha256_of(content, digest);
	assert(slice_ends_with(file, content));
	assert(slice_starts_with(slice_from(file, MAGIC_SIZE), slice_of(digest, sizeof(digest))));

	struct slice named = slice_range(file, MAGIC_SIZE + SHA256_SIZE, file.len - content.len);
	assert(slice_starts_with(file, SLICE("holdblob")) ? !named.len
							  : slice_equal(named, ID_SLICE(id)));

	struct slice piece;
	assert(!blob_read(store, op, id, 1, 2, &piece));
	assert(slice_equal(piece, slice_range(content, 1, 3)));
}

/* The input is a content file. It is read as the content that its header describes, or is corrupt.
 */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct op op;
	op_init(&op, "fuzz");
	if (!store)
		set_up(&op);

	FILE *file = fopen(paths[2], "we");
	assert(file && (!size || fwrite(bytes, size, 1, file) == 1) && fclose(file) == 0);

	struct slice content;
	struct error *err = blob_read(store, &op, id, 0, UINT64_MAX, &content);
	if (err)
		assert(err->kind == ERR_CORRUPT);
	else
		check_content(&op, slice_of(bytes, size), content);
	op_done(&op);
	return 0;
}
