#include "base/ca_file.h"

#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/sync.h"
#include "base/text_file.h"

#define FILE_MAX MIB(16)

/* One version of a CA file. It is never freed, because a library may be about to open the path in
 * `copy`. */
struct version {
	struct version *older;
	char *path;
	uint64_t stamp;
	uint8_t digest[SHA256_SIZE];
	char copy[32];
};

static struct version *newest;
static struct mutex lock = MUTEX_INIT;

uint64_t file_stamp(const char *path)
{
	struct stat file;
	if (!path || stat(path, &file) != 0)
		return 0;
	return (uint64_t)file.st_ctim.tv_sec * 1000000000 + (uint64_t)file.st_ctim.tv_nsec +
	       file.st_ino + (uint64_t)file.st_size;
}

struct error *ca_file_check(struct op *op, const char *path)
{
	X509_STORE *store = X509_STORE_new();
	const bool is_valid = store && X509_STORE_load_file(store, path) == 1;
	X509_STORE_free(store);
	ERR_clear_error();
	return is_valid ? NULL
			: op_fail(op, ERR_INVALID, "%s must be a readable file of PEM certificates",
				  path);
}

/* Returns `last` if the file is invalid, which a reload reports. The caller holds `lock`. */
static struct version *read_version(const char *path, uint64_t stamp, struct version *last)
{
	AUTO_OP(op, "CA file");
	struct version fresh = {.older = newest, .stamp = stamp};
	struct slice text;
	if (text_file_read(&op, path, FILE_MAX, &text))
		return last;
	sha256_of(text, fresh.digest);
	if (last && memcmp(last->digest, fresh.digest, SHA256_SIZE) == 0) {
		last->stamp = stamp;
		return last;
	}

	/* The copy is an unnamed file, because the systemd unit forbids memfd_create. Its mode lets
	 * the process open it again after dropping root. */
	const int fd = open("/dev/shm", O_TMPFILE | O_EXCL | O_RDWR | O_CLOEXEC, 0600);
	if (fd < 0)
		return last;
	snprintf(fresh.copy, sizeof(fresh.copy), "/proc/self/fd/%d", fd);
	if (write(fd, text.ptr, text.len) != (ssize_t)text.len || fchmod(fd, 0444) != 0 ||
		ca_file_check(&op, fresh.copy)) {
		close(fd);
		return last;
	}

	fresh.path = heap_cstr(slice_from_cstr(path));
	newest = HEAP_NEW(struct version);
	*newest = fresh;
	return newest;
}

const char *ca_file_current(const char *path)
{
	if (!path)
		return NULL;
	const uint64_t stamp = file_stamp(path);
	AUTO_LOCK(&lock);
	struct version *version = newest;
	while (version && strcmp(version->path, path) != 0)
		version = version->older;
	if (!version || version->stamp != stamp)
		version = read_version(path, stamp, version);
	return version ? version->copy : path;
}
