#include "net/session/spool.h"

#include <errno.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/file.h"
#include "node/disk_room.h"
#include "base/keyring.h"
#include "base/metric.h"
#include "base/random.h"
#include "base/shortage.h"
#include "net/session/session_private.h"

METRIC_COUNTER(spool_files, "spool_files_total", "Message bodies spooled to a file");
METRIC_COUNTER(spool_failures, "spool_failures_total", "Message bodies that could not be spooled");

#define IN_MEMORY_MAX KIB(64)

struct spool {
	uint64_t size;     /* all bytes */
	struct buf memory; /* the bytes not yet in the file */
	int fd;            /* -1: no file */
	int failure;       /* errno of the first failed write */
	void *mapped;
	size_t mapped_size;
	/* With a content key, the file is encrypted with a key that exists only in memory. */
	EVP_CIPHER_CTX *cipher;
	uint8_t key[32];
};

struct spool *spool_new(void)
{
	struct spool *spool = HEAP_NEW(struct spool);
	*spool = (struct spool){.fd = -1, .memory = buf_heap()};
	return spool;
}

static void unmap(struct spool *spool)
{
	if (spool->mapped)
		munmap(spool->mapped, spool->mapped_size);
	spool->mapped = NULL;
}

void spool_free(struct spool *spool)
{
	if (!spool)
		return;
	unmap(spool);
	if (spool->fd >= 0)
		close(spool->fd);
	EVP_CIPHER_CTX_free(spool->cipher);
	buf_done(&spool->memory);
	free(spool);
}

const char *spool_find_fault(struct arena *arena)
{
	const char *directory = session_config.spool_directory;
	int fd = disk_open_scratch_file(directory);
	if (fd < 0)
		return arena_printf(arena,
			"no file can be created in %s (%s), so mail above 64 KiB is deferred; "
			"correct that, or set session.spool_directory",
			directory ? directory : disk_data_directory(), strerror(errno));
	close(fd);
	return NULL;
}

/* The counter starts at zero, because each key encrypts one file. */
static EVP_CIPHER_CTX *new_cipher(const struct spool *spool)
{
	static const uint8_t counter[16];
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	if (!cipher ||
		EVP_EncryptInit_ex(cipher, EVP_aes_256_ctr(), NULL, spool->key, counter) != 1)
		abort();
	return cipher;
}

/* Encrypts or decrypts in place. */
static void apply_cipher(EVP_CIPHER_CTX *cipher, uint8_t *bytes, size_t size)
{
	int length;
	for (size_t at = 0; at < size; at += MIB(1))
		if (EVP_EncryptUpdate(cipher, bytes + at, &length, bytes + at,
			    (int)MIN_OF(size - at, MIB(1))) != 1)
			abort();
}

/* Appends the buffered bytes to the file. */
static void spill(struct spool *spool)
{
	if (spool->fd < 0) {
		spool->fd = disk_open_scratch_file(session_config.spool_directory);
		if (!descriptor_is_spare(spool->fd) && spool->fd >= 0) {
			close(spool->fd);
			spool->fd = -1;
		}
		metric_add(&spool_files, 1);
	}
	if (!spool->cipher && keyring_first(&content_keyring)) {
		random_bytes(spool->key, sizeof(spool->key));
		spool->cipher = new_cipher(spool);
	}
	if (spool->cipher)
		apply_cipher(spool->cipher, (uint8_t *)spool->memory.ptr, spool->memory.len);
	const struct slice bytes = buf_as_slice(&spool->memory);
	if (bytes.len && (spool->fd < 0 || !file_write_all(spool->fd, bytes))) {
		spool->failure = errno ? errno : EIO;
		metric_add(&spool_failures, 1);
	}
	spool->memory.len = 0;
}

void spool_append(struct spool *spool, struct slice bytes)
{
	spool->size += bytes.len;
	if (spool->failure)
		return;
	unmap(spool);
	buf_append(&spool->memory, bytes);
	if (spool->memory.len > IN_MEMORY_MAX)
		spill(spool);
}

uint64_t spool_size(const struct spool *spool)
{
	return spool->size;
}

struct error *spool_view(struct op *op, struct spool *spool, struct slice *ret_bytes)
{
	if (spool->fd >= 0 && spool->memory.len)
		spill(spool);
	if (spool->failure)
		return op_fail(op, ERR_UNAVAILABLE, "spool a body of %llu bytes: %s",
			(unsigned long long)spool->size, strerror(spool->failure));
	if (spool->fd < 0) {
		*ret_bytes = buf_as_slice(&spool->memory);
		return NULL;
	}
	if (!spool->mapped) {
		void *mapped = mmap(NULL, (size_t)spool->size,
			spool->cipher ? PROT_READ | PROT_WRITE : PROT_READ, MAP_PRIVATE, spool->fd,
			0);
		if (mapped == MAP_FAILED)
			return op_fail(op, ERR_UNAVAILABLE, "map a body of %llu bytes: %s",
				(unsigned long long)spool->size, strerror(errno));
		if (spool->cipher) {
			EVP_CIPHER_CTX *cipher = new_cipher(spool);
			apply_cipher(cipher, mapped, (size_t)spool->size);
			EVP_CIPHER_CTX_free(cipher);
		}
		spool->mapped = mapped;
		spool->mapped_size = (size_t)spool->size;
	}
	*ret_bytes = slice_of(spool->mapped, spool->mapped_size);
	return NULL;
}
