#include "programs/runtime/search_index.h"

#include <unistd.h>

#include "base/log.h"
#include "base/keyring.h"
#include "base/text_file.h"
#include "search/index/fts5/fts5.h"
#include "search/index/opensearch/opensearch.h"
#include "base/file.h"

#define INDEX_FOLDER "index"
/* This file of the data directory names the key that the index is encrypted with. */
#define INDEX_KEY_FILE "INDEX_KEY"

enum index_kind { INDEX_AUTO, INDEX_FTS5, INDEX_OPENSEARCH, INDEX_NONE };

static const char *const index_kinds[] = {[INDEX_AUTO] = "auto",
	[INDEX_FTS5] = "fts5",
	[INDEX_OPENSEARCH] = "opensearch",
	[INDEX_NONE] = "none",
	NULL};

static struct {
	int kind; /* enum index_kind */
	uint64_t open_files;
	bool has_words;
} config;

/* clang-format off */
const struct setting search_index_settings[] = {
	{"search.index", SETTING_CHOICE, &config.kind, .default_value = "auto", .choices = index_kinds,
		.help = "Full-text index: SQLite files in the data directory, OpenSearch, or none. auto selects fts5, except with Cassandra. With content.key_file, fts5 is encrypted, but OpenSearch is not."},
	{"search.open_files", SETTING_NUMBER, &config.open_files, .default_value = "64", .min = 1, .max = 10000,
		.help = "Number of account indexes kept open. Each uses up to 1 MiB of memory."},
	{"search.fuzzy", SETTING_BOOL, &config.has_words, .default_value = "yes",
		.help = "Also index words, as required for SEARCH FUZZY and relevancy order. This makes the index larger. Changing it rebuilds the indexes."},
	{},
};
/* clang-format on */

static enum index_kind kind_in_force(bool is_embedded)
{
	if (config.kind != INDEX_AUTO)
		return (enum index_kind)config.kind;
	return is_embedded ? INDEX_FTS5 : INDEX_NONE;
}

bool search_index_shows_mail(void)
{
	return config.kind == INDEX_OPENSEARCH && keyring_first(&content_keyring);
}

static struct error *open_opensearch(struct op *op, struct index **ret_index)
{
	struct opensearch_options options = opensearch_config;
	options.rules = search_texts_rules();
	options.has_words = config.has_words;
	options.has_attached = search_wants_attachments();
	return opensearch_open(op, &options, ret_index);
}

struct error *search_index_check(struct op *op, const char **ret_setting)
{
	struct index *index;
	*ret_setting = "search.tika";
	TRY(search_check_attachments(op));
	if (search_wants_attachments() && !config.has_words)
		return op_fail(op, ERR_INVALID, "indexing attachments requires search.fuzzy");
	*ret_setting = "opensearch.hosts";
	if (config.kind != INDEX_OPENSEARCH)
		return NULL;
	TRY(open_opensearch(op, &index));
	index_close(index);
	return NULL;
}

/* Opens the index, and first removes the files of unfinished rebuilds. The indexer forgets its
 * rebuilds when the node stops, so nothing else would remove them. */
static struct error *open_fts5(
	struct op *op, const struct fts5_options *options, struct index **ret_index)
{
	const struct error *err = file_remove_tree(
		op, arena_printf(&op->arena, "%s/" FTS5_STAGING_FOLDER, options->folder));
	if (err)
		log_warn(op, "index-cleanup-failed", FIELD_ERROR(op, err));
	return fts5_open(op, options, ret_index);
}

static struct error *remove_file(struct op *op, void *folder, const struct file_found *file)
{
	return file_remove_tree(op, arena_printf(&op->arena, "%s/%s", (char *)folder, file->path));
}

struct error *search_index_follow_key(struct op *op, const char *data)
{
	const struct seal_key *key = keyring_first(&content_keyring);
	char *folder = (char *)arena_printf(&op->arena, "%s/" INDEX_FOLDER, data);
	const char *path = arena_printf(&op->arena, "%s/" INDEX_KEY_FILE, data);
	struct slice recorded;
	if (!key)
		return file_remove_tree(op, path);

	const struct slice name = slice_from_cstr(seal_key_describe(&op->arena, key));
	if (!text_file_read(op, path, KIB(1), &recorded) && slice_equal(recorded, name))
		return NULL;
	if (access(folder, F_OK) == 0)
		TRY(file_walk(op, folder, remove_file, folder));
	return file_replace(op, path, name);
}

struct error *search_index_open(struct op *op, const struct data_directory *data,
	struct mail_store *store, bool is_embedded, struct search **ret_search)
{
	struct index *index;
	enum index_kind kind = kind_in_force(is_embedded);
	const struct fts5_options fts5 = {
		.folder = data_directory_file(&op->arena, data, INDEX_FOLDER),
		.open_files = config.open_files,
		.rules = search_texts_rules(),
		.has_words = config.has_words,
		.has_attached = search_wants_attachments()};
	*ret_search = NULL;
	TRY(search_index_follow_key(op, data->path));
	if (kind == INDEX_NONE)
		return NULL;
	if (kind == INDEX_OPENSEARCH)
		TRY(open_opensearch(op, &index));
	else
		TRY(open_fts5(op, &fts5, &index));
	*ret_search = search_new(store, index);
	return search_read_attachments(op, *ret_search);
}
