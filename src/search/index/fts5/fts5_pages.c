#include "search/index/fts5/fts5_private.h"

#include <assert.h>
#include <pthread.h>
#include <xxhash.h>

#include "search/index/fts5/fts5_cipher.h"

/* A SQLite VFS that adds page checksums. The reserved bytes at the end of each database page hold a
 * hash of the page's contents and number. A page that another program wrote, or that the disk
 * damaged, gives SQLITE_CORRUPT instead of a wrong result. The WAL has its own checksums, which
 * SQLite verifies on opening. With a content key, the pages of both files are encrypted instead. */

#define PAGES_VFS "holdfast-pages"
#define WAL_HEADER_BYTES 32
#define FRAME_HEADER_BYTES 24
#define FRAME_BYTES (FRAME_HEADER_BYTES + FTS5_PAGE_BYTES)
#define SEALED_BYTES (FTS5_PAGE_BYTES - FTS5_SEAL_BYTES)

struct pages_file {
	sqlite3_file file;
	sqlite3_file *below;    /* the system VFS's file, stored after this struct */
	EVP_CIPHER_CTX *cipher; /* NULL: the file is not encrypted */
	bool is_wal;
};

static sqlite3_file *below(sqlite3_file *file)
{
	return ((struct pages_file *)file)->below;
}

/* SQLite also reads parts of the first page, which cannot be verified. */
static bool is_page(int amount, sqlite3_int64 offset)
{
	return amount == FTS5_PAGE_BYTES && offset % FTS5_PAGE_BYTES == 0;
}

static XXH64_hash_t seal_of(const void *page, sqlite3_int64 offset)
{
	return XXH3_64bits_withSeed(
		page, SEALED_BYTES, (XXH64_hash_t)(offset / FTS5_PAGE_BYTES) + 1);
}

/* A WAL is read by header, by page or by whole frame. A frame that cannot be decrypted was torn by
 * a crash, and is returned as zeros, which SQLite takes for the end of the WAL. */
static int read_encrypted_wal(
	struct pages_file *file, uint8_t *bytes, int amount, sqlite3_int64 offset)
{
	const int result = file->below->pMethods->xRead(file->below, bytes, amount, offset);
	const int start = amount - FTS5_PAGE_BYTES;
	if (result != SQLITE_OK || start < 0 ||
		page_decrypt(file->cipher, bytes + start, (uint64_t)(offset + start)))
		return result;
	memset(bytes, 0, (size_t)amount);
	return start ? SQLITE_OK : SQLITE_CORRUPT;
}

/* SQLite also reads parts of the first page, for which the whole page is decrypted. */
static int read_encrypted(struct pages_file *file, uint8_t *bytes, int amount, sqlite3_int64 offset)
{
	uint8_t whole[FTS5_PAGE_BYTES];
	uint8_t *page = is_page(amount, offset) ? bytes : whole;
	const int skipped = (int)(offset % FTS5_PAGE_BYTES);
	if (file->is_wal)
		return read_encrypted_wal(file, bytes, amount, offset);
	if (skipped + amount > FTS5_PAGE_BYTES)
		return SQLITE_CORRUPT;

	int result =
		file->below->pMethods->xRead(file->below, page, FTS5_PAGE_BYTES, offset - skipped);
	if (result == SQLITE_OK && !page_decrypt(file->cipher, page, (uint64_t)(offset - skipped)))
		result = SQLITE_CORRUPT;
	if (result != SQLITE_OK)
		memset(bytes, 0, (size_t)amount);
	else if (page == whole)
		memcpy(bytes, whole + skipped, (size_t)amount);
	return result;
}

/* Only the WAL's headers are written in clear. A write of part of a page is refused. */
static int write_encrypted(
	struct pages_file *file, const void *bytes, int amount, sqlite3_int64 offset)
{
	uint8_t page[FTS5_PAGE_BYTES];
	const sqlite3_int64 in_frame = (offset - WAL_HEADER_BYTES) % FRAME_BYTES;
	if (file->is_wal &&
		(offset ? !in_frame && amount == FRAME_HEADER_BYTES : amount == WAL_HEADER_BYTES))
		return file->below->pMethods->xWrite(file->below, bytes, amount, offset);
	if (amount != FTS5_PAGE_BYTES)
		return SQLITE_IOERR_WRITE;
	memcpy(page, bytes, sizeof(page));
	return page_encrypt(file->cipher, page, (uint64_t)offset)
		       ? file->below->pMethods->xWrite(file->below, page, amount, offset)
		       : SQLITE_IOERR_WRITE;
}

static int read_page(sqlite3_file *file, void *page, int amount, sqlite3_int64 offset)
{
	XXH64_hash_t seal;
	if (((struct pages_file *)file)->cipher)
		return read_encrypted((struct pages_file *)file, page, amount, offset);
	int result = below(file)->pMethods->xRead(below(file), page, amount, offset);
	if (result != SQLITE_OK || !is_page(amount, offset))
		return result;
	memcpy(&seal, (const char *)page + SEALED_BYTES, sizeof(seal));
	return seal == seal_of(page, offset) ? SQLITE_OK : SQLITE_CORRUPT;
}

static int write_page(sqlite3_file *file, const void *page, int amount, sqlite3_int64 offset)
{
	char sealed[FTS5_PAGE_BYTES];
	if (((struct pages_file *)file)->cipher)
		return write_encrypted((struct pages_file *)file, page, amount, offset);
	if (!is_page(amount, offset))
		return below(file)->pMethods->xWrite(below(file), page, amount, offset);
	XXH64_hash_t seal = seal_of(page, offset);
	static_assert(sizeof(seal) == FTS5_SEAL_BYTES, "a seal has its place");
	memcpy(sealed, page, SEALED_BYTES);
	memcpy(sealed + SEALED_BYTES, &seal, sizeof(seal));
	return below(file)->pMethods->xWrite(below(file), sealed, amount, offset);
}

/* ---- Methods forwarded to the system VFS ---- */

static int close_pages(sqlite3_file *file)
{
	EVP_CIPHER_CTX_free(((struct pages_file *)file)->cipher);
	return below(file)->pMethods->xClose(below(file));
}

static int truncate_pages(sqlite3_file *file, sqlite3_int64 size)
{
	return below(file)->pMethods->xTruncate(below(file), size);
}

static int sync_pages(sqlite3_file *file, int flags)
{
	return below(file)->pMethods->xSync(below(file), flags);
}

static int size_of_pages(sqlite3_file *file, sqlite3_int64 *ret_size)
{
	return below(file)->pMethods->xFileSize(below(file), ret_size);
}

static int lock_pages(sqlite3_file *file, int level)
{
	return below(file)->pMethods->xLock(below(file), level);
}

static int unlock_pages(sqlite3_file *file, int level)
{
	return below(file)->pMethods->xUnlock(below(file), level);
}

static int are_reserved(sqlite3_file *file, int *ret_reserved)
{
	return below(file)->pMethods->xCheckReservedLock(below(file), ret_reserved);
}

static int control(sqlite3_file *file, int what, void *argument)
{
	return below(file)->pMethods->xFileControl(below(file), what, argument);
}

static int sector_size(sqlite3_file *file)
{
	return below(file)->pMethods->xSectorSize(below(file));
}

static int characteristics(sqlite3_file *file)
{
	return below(file)->pMethods->xDeviceCharacteristics(below(file));
}

/* Version 1 omits shared memory and mmap, which a file with a single user does not need. */
static const sqlite3_io_methods pages_methods = {.iVersion = 1,
	.xClose = close_pages,
	.xRead = read_page,
	.xWrite = write_page,
	.xTruncate = truncate_pages,
	.xSync = sync_pages,
	.xFileSize = size_of_pages,
	.xLock = lock_pages,
	.xUnlock = unlock_pages,
	.xCheckReservedLock = are_reserved,
	.xFileControl = control,
	.xSectorSize = sector_size,
	.xDeviceCharacteristics = characteristics};

static sqlite3_vfs *system_of(sqlite3_vfs *vfs)
{
	return vfs->pAppData;
}

static int open_pages(
	sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
	struct pages_file *pages = (struct pages_file *)file;
	sqlite3_vfs *system = system_of(vfs);
	const struct seal_key *key = keyring_first(&content_keyring);
	if (!(flags & SQLITE_OPEN_MAIN_DB) && !(key && flags & SQLITE_OPEN_WAL))
		return system->xOpen(system, name, file, flags, ret_flags);
	*pages = (struct pages_file){
		.below = (sqlite3_file *)(pages + 1), .is_wal = flags & SQLITE_OPEN_WAL};
	int result = system->xOpen(system, name, pages->below, flags, ret_flags);
	pages->file.pMethods = pages->below->pMethods ? &pages_methods : NULL;
	if (result == SQLITE_OK && key && !(pages->cipher = page_cipher_new(key, name)))
		return SQLITE_NOMEM;
	return result;
}

static int remove_file(sqlite3_vfs *vfs, const char *name, int syncs)
{
	return system_of(vfs)->xDelete(system_of(vfs), name, syncs);
}

static int access_file(sqlite3_vfs *vfs, const char *name, int flags, int *ret_may)
{
	return system_of(vfs)->xAccess(system_of(vfs), name, flags, ret_may);
}

static int full_name(sqlite3_vfs *vfs, const char *name, int size, char *ret_name)
{
	return system_of(vfs)->xFullPathname(system_of(vfs), name, size, ret_name);
}

static int randomness(sqlite3_vfs *vfs, int size, char *ret_bytes)
{
	return system_of(vfs)->xRandomness(system_of(vfs), size, ret_bytes);
}

static int sleep_for(sqlite3_vfs *vfs, int us)
{
	return system_of(vfs)->xSleep(system_of(vfs), us);
}

static int current_time(sqlite3_vfs *vfs, double *ret_days)
{
	return system_of(vfs)->xCurrentTime(system_of(vfs), ret_days);
}

static int last_error(sqlite3_vfs *vfs, int size, char *ret_text)
{
	return system_of(vfs)->xGetLastError(system_of(vfs), size, ret_text);
}

static sqlite3_vfs pages_vfs = {.iVersion = 1,
	.zName = PAGES_VFS,
	.xOpen = open_pages,
	.xDelete = remove_file,
	.xAccess = access_file,
	.xFullPathname = full_name,
	.xRandomness = randomness,
	.xSleep = sleep_for,
	.xCurrentTime = current_time,
	.xGetLastError = last_error};
static int registered = SQLITE_ERROR;

static void register_vfs(void)
{
	sqlite3_vfs *system = sqlite3_vfs_find(NULL);
	if (!system)
		return;
	pages_vfs.mxPathname = system->mxPathname;
	pages_vfs.szOsFile = (int)sizeof(struct pages_file) + system->szOsFile;
	pages_vfs.pAppData = system;
	registered = sqlite3_vfs_register(&pages_vfs, 0);
}

int fts5_reserved_bytes(void)
{
	return keyring_first(&content_keyring) ? PAGE_CIPHER_BYTES : FTS5_SEAL_BYTES;
}

int fts5_open_pages(const char *path, int flags, sqlite3 **ret_db)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	int reserved = fts5_reserved_bytes();
	pthread_once(&once, register_vfs);
	if (registered != SQLITE_OK)
		return registered;
	int result = sqlite3_open_v2(path, ret_db, flags, PAGES_VFS);
	if (result != SQLITE_OK)
		return result;
	/* This affects only a new file. */
	return sqlite3_file_control(*ret_db, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);
}
