/* Damages an account's index in a way that checksums cannot detect:
 *   index_rows FILE SQL     runs SQL, and keeps the page checksums valid
 * No server may have the file open. */

#include <stdio.h>

#include "search/index/fts5/fts5_private.h"

static int run(sqlite3 *db, const char *sql)
{
	char *message = NULL;
	int result = sqlite3_exec(db, sql, NULL, NULL, &message);
	if (result != SQLITE_OK)
		fprintf(stderr, "index_rows: %s\n", message ? message : sqlite3_errstr(result));
	sqlite3_free(message);
	return result;
}

int main(int argc, char **argv)
{
	sqlite3 *db = NULL;
	if (argc != 3) {
		fputs("usage: index_rows FILE SQL\n", stderr);
		return 2;
	}
	int result = fts5_open_pages(argv[1], SQLITE_OPEN_READWRITE, &db);
	if (result != SQLITE_OK)
		fprintf(stderr, "index_rows: %s: %s\n", argv[1], sqlite3_errstr(result));
	else if (run(db, "PRAGMA locking_mode=EXCLUSIVE") == SQLITE_OK)
		result = run(db, argv[2]);
	else
		result = SQLITE_ERROR;
	sqlite3_close(db);
	return result != SQLITE_OK;
}
