/* Takes any bytes as the start of an unfinished archive, continues it and finishes it. */

#include <assert.h>
#include <sys/mman.h>
#include <unistd.h>

#include "jobs/migrate/files/zip_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

static void visit(void *context, struct slice extra)
{
	assert(zip_extra_find(extra, "ak").len <= extra.len);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct zip_file zip = {.fd = memfd_create("zip", MFD_CLOEXEC)};
	const struct zip_entry entry = {.name = slice_range(slice_of(bytes, size), 0, 100)};
	const bool is_done = write(zip.fd, bytes, size) == (ssize_t)size &&
			     ftruncate(zip.fd, (off_t)(size + ZIP_UNSYNCED_MAX)) == 0 &&
			     !zip_resume(&op, &zip, visit, NULL) && zip.end <= size &&
			     !zip_add(&op, &zip, &entry) && !zip_finish(&op, &zip);
	assert(is_done);
	close(zip.fd);
	return 0;
}
