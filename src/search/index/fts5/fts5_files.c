/* Opens, creates and discards the accounts' index files, and keeps the recently used ones open. */

#include "search/index/fts5/fts5_private.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/keyring.h"
#include "base/log.h"
#include "base/metric.h"

METRIC_GAUGE(files_known, "index_files_open", "Open index files");
METRIC_COUNTER(thrown_away, "index_files_thrown_away_total",
	"Index files rebuilt because they were damaged or had another format");

/* The page cache of each open file, in KiB. */
#define CACHE_KIB "1024"

/* No other process uses the file, and the exclusive lock avoids the WAL's shared memory. The WAL is
 * synced only before a checkpoint, so a crash can lose the latest transactions. */
static_assert(FTS5_PAGE_BYTES == 4096, "as the settings below have it");
static const char set_up[] = "PRAGMA page_size=4096;"
			     "PRAGMA locking_mode=EXCLUSIVE;"
			     "PRAGMA journal_mode=WAL;"
			     "PRAGMA synchronous=NORMAL;"
			     "PRAGMA wal_autocheckpoint=250;"
			     "PRAGMA journal_size_limit=1048576;"
			     "PRAGMA trusted_schema=OFF;"
			     "PRAGMA cache_size=-" CACHE_KIB ";";

/* Document 0 stands for every message whose content is unknown. */
static const char make_tables[] =
	"CREATE TABLE progress(cursor INTEGER NOT NULL, id INTEGER NOT NULL);"
	"INSERT INTO progress VALUES(0, abs(random() >> 1) + 1);"
	"CREATE TABLE mailbox(id INTEGER PRIMARY KEY, mailbox BLOB NOT NULL UNIQUE,"
	" uidvalidity INTEGER NOT NULL, uidnext INTEGER NOT NULL);"
	"CREATE TABLE document(id INTEGER PRIMARY KEY, message BLOB NOT NULL UNIQUE,"
	" fingerprint INTEGER NOT NULL, attached INTEGER NOT NULL);"
	"CREATE INDEX document_owed ON document(id) WHERE attached > 0;"
	"INSERT INTO document VALUES(0, zeroblob(16), 0, 0);"
	"CREATE TABLE place(mailbox INTEGER NOT NULL, uid INTEGER NOT NULL,"
	" document INTEGER NOT NULL, PRIMARY KEY(mailbox, uid)) WITHOUT ROWID;"
	"CREATE INDEX place_document ON place(document, mailbox, uid);";

const char *fts5_path(struct arena *arena, const char *folder, struct account_id account)
{
	/* The last byte chooses the subfolder, because UUIDs created close in time share their
	 * first bytes. */
	return arena_printf(arena, "%s/%02x/%s.sqlite", folder,
		account.uuid.bytes[sizeof(account.uuid.bytes) - 1], uuid_text(arena, account.uuid));
}

static void close_file(struct fts5_file *file)
{
	fts5_forget_kept(file);
	sqlite3_close(file->db);
	file->db = NULL;
	file->counted.mailbox = 0;
}

static void unlink_file(struct fts5 *fts5, struct fts5_file *file)
{
	struct arena arena = {0};
	const char *path = fts5_path(&arena, fts5->folder, file->account);
	unlink(path);
	unlink(arena_printf(&arena, "%s-wal", path));
	unlink(arena_printf(&arena, "%s-shm", path));
	arena_done(&arena);
}

void fts5_throw_away(struct fts5 *fts5, struct fts5_file *file)
{
	close_file(file);
	unlink_file(fts5, file);
}

struct error *fts5_replace(struct op *op, struct fts5 *fts5, struct fts5_file *file,
	struct fts5 *beside, struct fts5_file *by)
{
	const char *from = fts5_path(&op->arena, beside->folder, by->account);
	const char *to = fts5_path(&op->arena, fts5->folder, file->account);
	TRY(fts5_run(op, by->db, "PRAGMA wal_checkpoint(TRUNCATE)"));
	close_file(by);
	/* Remove the old file with its WAL first, so that SQLite cannot apply that WAL to the new
	 * file. */
	fts5_throw_away(fts5, file);
	if (rename(from, to) < 0)
		return op_fail(op, ERR_UNAVAILABLE, "%s: %s", to, strerror(errno));
	unlink_file(beside, by);
	return file_sync_name(op, to);
}

static struct error *make_folder(struct op *op, const char *path)
{
	return mkdir(path, 0700) == 0 || errno == EEXIST
		       ? NULL
		       : op_fail(op, ERR_UNAVAILABLE, "cannot create %s: %s", path,
				 strerror(errno));
}

static struct error *open_database(struct op *op, struct fts5_file *file, const char *path)
{
	int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX |
		    SQLITE_OPEN_NOFOLLOW;
	if (fts5_open_pages(path, flags, &file->db) != SQLITE_OK)
		return fts5_error(op, file->db, path);
	/* This avoids a sync on close. The next open replays the WAL. */
	sqlite3_db_config(file->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
	sqlite3_db_config(file->db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
	/* Temporary files would not be encrypted. */
	if (keyring_first(&content_keyring))
		TRY(fts5_run(op, file->db, "PRAGMA temp_store=MEMORY"));
	return fts5_run(op, file->db, set_up);
}

/* Returns the path of an empty file which marks that the account needs the word table. As a file of
 * its own, the mark survives a rebuild and a restart. */
static const char *mark_path(struct op *op, const struct fts5 *fts5, struct account_id account)
{
	return arena_printf(
		&op->arena, "%s-words", fts5_path(&op->arena, fts5->main_folder, account));
}

static struct error *make_parent(struct op *op, const char *path)
{
	return make_folder(
		op, arena_printf(&op->arena, "%.*s", (int)(strrchr(path, '/') - path), path));
}

struct error *fts5_mark_words(
	struct op *op, const struct fts5 *fts5, struct account_id account, bool is_wanted)
{
	const char *path = mark_path(op, fts5, account);
	if (is_wanted)
		TRY(make_parent(op, path));
	if ((is_wanted ? mknod(path, S_IFREG | 0600, 0) : unlink(path)) == 0 ||
		errno == (is_wanted ? EEXIST : ENOENT))
		return NULL;
	return op_fail(op, ERR_UNAVAILABLE, "%s: %s", path, strerror(errno));
}

/* Creates the tables if the file is empty. Sets *ret_is_ours to false if it has another format or
 * other rules. */
static struct error *prepare_database(
	struct op *op, struct fts5 *fts5, struct fts5_file *file, bool *ret_is_ours)
{
	uint64_t version, tables;
	TRY(fts5_ask(op, file->db, "PRAGMA user_version", &version));
	TRY(fts5_ask(op, file->db, "SELECT count(*) FROM sqlite_schema", &tables));
	*ret_is_ours = tables ? version == fts5->version : true;
	if (tables) {
		TRY(fts5_ask(op, file->db,
			"SELECT count(*) FROM sqlite_schema WHERE name = 'words'", &tables));
		file->has_words = tables > 0;
		return NULL;
	}
	file->has_words =
		fts5->index.has_attached ||
		(fts5->index.has_words && access(mark_path(op, fts5, file->account), F_OK) == 0);
	TRY(fts5_run(op, file->db, "BEGIN"));
	TRY(fts5_run(op, file->db, make_tables));
	TRY(fts5_make_signatures(op, file->db));
	if (file->has_words)
		TRY(fts5_make_words(op, file->db, fts5->index.has_attached));
	TRY(fts5_run(op, file->db,
		arena_printf(&op->arena, "PRAGMA user_version=%u; COMMIT", fts5->version)));
	return NULL;
}

/* *ret_is_outdated: the error is only that the file was built by other rules. */
static struct error *open_file(
	struct op *op, struct fts5 *fts5, struct fts5_file *file, bool *ret_is_outdated)
{
	struct stat status;
	bool is_ours = true;
	const char *path = fts5_path(&op->arena, fts5->folder, file->account);
	struct error *err = open_database(op, file, path);
	if (!err)
		err = prepare_database(op, fts5, file, &is_ours);
	*ret_is_outdated = !err && !is_ours;
	if (*ret_is_outdated)
		err = op_fail(op, ERR_CORRUPT, "it has a different format");
	if (!err && stat(path, &status) < 0)
		err = op_fail(op, ERR_UNAVAILABLE, "%s: %s", path, strerror(errno));
	if (!err)
		file->inode = status.st_ino;
	else
		close_file(file);
	return err;
}

/* Opens or creates the file. A damaged or outdated file is deleted and created again, once. */
static struct error *open_or_make(struct op *op, struct fts5 *fts5, struct fts5_file *file)
{
	TRY(make_parent(op, fts5_path(&op->arena, fts5->folder, file->account)));
	bool is_outdated;
	struct error *err = open_file(op, fts5, file, &is_outdated);
	if (!err || err->kind != ERR_CORRUPT)
		return err;
	/* Do not warn about an outdated file, because an upgrade can outdate the index of every
	 * account. */
	if (is_outdated)
		log_info(op, "index-outdated", FIELD_ID("account", op, file->account.uuid));
	else
		log_warn(op, "index-thrown-away", FIELD_ID("account", op, file->account.uuid),
			FIELD_ERROR(op, err));
	metric_add(&thrown_away, 1);
	fts5_throw_away(fts5, file);
	return open_file(op, fts5, file, &is_outdated);
}

/* ---- The cache of open files ---- */

static void unlink_from_list(struct fts5 *fts5, struct fts5_file *file)
{
	*(file->newer ? &file->newer->older : &fts5->newest) = file->older;
	*(file->older ? &file->older->newer : &fts5->oldest) = file->newer;
	file->newer = file->older = NULL;
}

static void put_first(struct fts5 *fts5, struct fts5_file *file)
{
	file->older = fts5->newest;
	*(fts5->newest ? &fts5->newest->newer : &fts5->oldest) = file;
	fts5->newest = file;
}

static void free_file(struct fts5 *fts5, struct fts5_file *file)
{
	unlink_from_list(fts5, file);
	hash_map_remove(&fts5->files, ID_SLICE(file->account));
	close_file(file);
	mutex_done(&file->lock);
	free(file);
	metric_add(&files_known, -1);
}

/* Closes the least recently used idle files above the limit. The caller holds fts5->lock. */
static void close_some(struct fts5 *fts5)
{
	struct fts5_file *file = fts5->oldest;
	while (file && fts5->files.count > fts5->open_files) {
		struct fts5_file *newer = file->newer;
		if (!file->users)
			free_file(fts5, file);
		file = newer;
	}
}

static struct fts5_file *find_or_add(struct fts5 *fts5, struct account_id account)
{
	AUTO_LOCK(&fts5->lock);
	struct fts5_file *file = hash_map_find(&fts5->files, ID_SLICE(account));
	if (file) {
		unlink_from_list(fts5, file);
	} else {
		file = HEAP_NEW(struct fts5_file);
		file->account = account;
		mutex_init(&file->lock);
		hash_map_put(&fts5->files, ID_SLICE(account), file);
		metric_add(&files_known, 1);
	}
	put_first(fts5, file);
	file->users++;
	close_some(fts5);
	return file;
}

/* Detects that the file was removed or replaced externally. */
static bool is_still_there(struct op *op, struct fts5 *fts5, const struct fts5_file *file)
{
	struct stat status;
	return stat(fts5_path(&op->arena, fts5->folder, file->account), &status) == 0 &&
	       status.st_ino == file->inode;
}

static bool exists(struct op *op, struct fts5 *fts5, const struct fts5_file *file)
{
	return access(fts5_path(&op->arena, fts5->folder, file->account), F_OK) == 0;
}

static void unlock(struct fts5 *fts5, struct fts5_file *file)
{
	mutex_unlock(&file->lock);
	AUTO_LOCK(&fts5->lock);
	file->users--;
	close_some(fts5);
}

struct error *fts5_take(struct op *op, struct fts5 *fts5, struct account_id account, bool makes,
	struct fts5_file **ret_file)
{
	struct error *err = NULL;
	struct fts5_file *file = find_or_add(fts5, account);
	mutex_lock(&file->lock);
	if (file->db && !is_still_there(op, fts5, file))
		close_file(file);
	if (!file->db && (makes || exists(op, fts5, file)))
		err = open_or_make(op, fts5, file);
	*ret_file = file->db ? file : NULL;
	if (!file->db)
		unlock(fts5, file);
	return err;
}

void fts5_give_back(struct fts5 *fts5, struct fts5_file *file, const struct error *err)
{
	if (err && err->kind == ERR_CORRUPT) {
		metric_add(&thrown_away, 1);
		fts5_throw_away(fts5, file);
	} else if (err) {
		/* Closing rolls back any open transaction. */
		close_file(file);
	}
	unlock(fts5, file);
}

void fts5_close_all(struct fts5 *fts5)
{
	while (fts5->oldest)
		free_file(fts5, fts5->oldest);
}
