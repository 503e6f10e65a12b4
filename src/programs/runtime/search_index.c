#include "programs/runtime/search_index.h"

#include "base/log.h"
#include "storage/blob/blob_sealed.h"
#include "search/index/fts5/fts5.h"
#include "search/index/opensearch/opensearch.h"
#include "base/file.h"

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
		.help = "Full-text index: SQLite files in the data directory, OpenSearch, or none. auto selects fts5, except with Cassandra, and unless content is encrypted, because the index is not."},
	{"search.open_files", SETTING_NUMBER, &config.open_files, .default_value = "64", .min = 1, .max = 10000,
		.help = "Number of account indexes kept open. Each uses up to 1 MiB of memory."},
	{"search.fuzzy", SETTING_BOOL, &config.has_words, .default_value = "yes",
		.help = "Also index words, as required for SEARCH FUZZY and relevancy order. This makes the index larger. Changing it rebuilds the indexes."},
};
const size_t search_index_setting_count = ARRAY_SIZE(search_index_settings);
/* clang-format on */

static enum index_kind kind_in_force(bool is_embedded)
{
	bool is_encrypted = blob_sealed_config.key_file && *blob_sealed_config.key_file;
	if (config.kind != INDEX_AUTO)
		return (enum index_kind)config.kind;
	return is_embedded && !is_encrypted ? INDEX_FTS5 : INDEX_NONE;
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

/* The indexer forgets its rebuilds when the node stops, so their files would stay for ever. */
static struct error *open_fts5(
	struct op *op, const struct fts5_options *options, struct index **ret_index)
{
	const struct error *err = file_remove_tree(
		op, arena_printf(&op->arena, "%s/" FTS5_STAGING_FOLDER, options->folder));
	if (err)
		log_warn(op, "index-cleanup-failed", FIELD_ERROR(op, err));
	return fts5_open(op, options, ret_index);
}

struct error *search_index_open(struct op *op, const struct data_directory *data,
	struct mail_store *store, bool is_embedded, struct search **ret_search)
{
	struct index *index;
	enum index_kind kind = kind_in_force(is_embedded);
	const struct fts5_options fts5 = {.folder = data_directory_file(&op->arena, data, "index"),
		.open_files = config.open_files,
		.rules = search_texts_rules(),
		.has_words = config.has_words,
		.has_attached = search_wants_attachments()};
	*ret_search = NULL;
	/* An index from before the encryption has the mail's text in the clear. */
	if (kind != INDEX_FTS5 && blob_sealed_config.key_file)
		TRY(file_remove_tree(op, fts5.folder));
	if (kind == INDEX_NONE)
		return NULL;
	if (kind == INDEX_OPENSEARCH)
		TRY(open_opensearch(op, &index));
	else
		TRY(open_fts5(op, &fts5, &index));
	*ret_search = search_new(store, index);
	return search_read_attachments(op, *ret_search);
}
