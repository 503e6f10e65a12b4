/* Fuzzes the reader of the admin token's file. */

#include <assert.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/secret_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	const int fd = memfd_create("token", MFD_CLOEXEC);
	const bool is_written = write(fd, bytes, size) == (ssize_t)size;
	assert(is_written);

	char path[32];
	struct slice token;
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	const struct error *err = secret_file_read_token(&op, path, &token);
	close(fd);
	if (err) {
		assert(err->kind == ERR_INVALID);
		return 0;
	}

	/* Several tokens stay several lines, which no request can present. */
	const bool is_usable = token.len && slice_find_char(token, '\n') == token.len;
	assert(!is_usable || (token.len >= 16 && !slice_starts_with(token, SLICE("#"))));
	assert(slice_equal(token, slice_trim(token)));
	return 0;
}
