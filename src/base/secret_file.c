#include "base/secret_file.h"

#include <stdlib.h>

#include "base/sync.h"
#include "base/text_file.h"

#define LENGTH_MAX 1023
#define FILE_MAX MIB(1)
#define TOKEN_MIN 16

/* The last valid secret of a file. Paths come only from the configuration, so there are few. */
struct kept_secret {
	struct kept_secret *next;
	char *path, *secret;
};

static struct kept_secret *kept_secrets;
static struct mutex lock = MUTEX_INIT;

/* The caller holds `lock`. */
static struct kept_secret *find_kept(const char *path)
{
	struct kept_secret *kept = kept_secrets;
	while (kept && strcmp(kept->path, path) != 0)
		kept = kept->next;
	return kept;
}

static void keep(const char *path, const char *secret)
{
	AUTO_LOCK(&lock);
	struct kept_secret *kept = find_kept(path);
	if (kept) {
		text_wipe(slice_from_cstr(kept->secret));
		free(kept->secret);
	} else {
		kept = HEAP_NEW(struct kept_secret);
		*kept = (struct kept_secret){kept_secrets, heap_cstr(slice_from_cstr(path))};
		kept_secrets = kept;
	}
	kept->secret = heap_cstr(slice_from_cstr(secret));
}

const char *secret_file_last(struct arena *arena, const char *path, const char *otherwise)
{
	AUTO_LOCK(&lock);
	const struct kept_secret *kept = path ? find_kept(path) : NULL;
	return kept ? arena_cstr(arena, slice_from_cstr(kept->secret)) : otherwise;
}

struct error *secret_file_load(struct op *op, const char *path, const char **ret_secret)
{
	struct slice text;
	*ret_secret = NULL;
	TRY(text_file_read(op, path, FILE_MAX, &text));
	size_t length = strcspn(text.ptr, "\n");
	if (length && length <= LENGTH_MAX)
		*ret_secret = arena_cstr(&op->arena, slice_range(text, 0, length));
	text_wipe(text);
	if (*ret_secret)
		keep(path, *ret_secret);
	return *ret_secret ? NULL
			   : op_fail(op, ERR_INVALID,
				     "the first line of %s is empty or not a valid secret", path);
}

struct error *secret_file_read(struct op *op, const char *path, const char **ret_secret)
{
	struct error *err = secret_file_load(op, path, ret_secret);
	if (err)
		*ret_secret = secret_file_last(&op->arena, path, NULL);
	return *ret_secret ? NULL : err;
}

static struct slice without_comments(struct slice text)
{
	struct slice rest = text, line, token = SLICE("");
	while (slice_split(&rest, '\n', &line)) {
		line = slice_trim(line);
		if (!line.len || slice_starts_with(line, SLICE("#")))
			continue;
		if (token.len)
			return text;
		token = line;
	}
	return token;
}

struct error *secret_file_read_token(struct op *op, const char *path, struct slice *ret_token)
{
	TRY(text_file_read(op, path, FILE_MAX, ret_token));
	*ret_token = without_comments(slice_trim(*ret_token));
	if (ret_token->len && ret_token->len < TOKEN_MIN)
		return op_fail(op, ERR_INVALID, "the token in %s is shorter than %d characters",
			path, TOKEN_MIN);
	return NULL;
}
