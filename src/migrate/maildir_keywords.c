#include "migrate/maildir_keywords.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/buf.h"

#define FILE_MOST 16384

struct error *maildir_keywords_read(
	struct op *op, const char *folder, struct maildir_keywords *ret_keywords)
{
	const char *path = arena_printf(&op->arena, "%s/" MAILDIR_KEYWORDS_FILE, folder);
	char text[FILE_MOST + 1];
	struct error *err = NULL;
	*ret_keywords = (struct maildir_keywords){0};
	int file = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	if (file < 0 && errno == ENOENT)
		return NULL;
	ssize_t len = file < 0 ? -1 : read(file, text, sizeof(text));
	if (len < 0 || len > FILE_MOST)
		err = op_fail(op, ERR_UNAVAILABLE, "cannot read " MAILDIR_KEYWORDS_FILE ": %s",
			strerror(len < 0 ? errno : EFBIG));
	else
		maildir_keywords_parse(
			slice_of(arena_cstr(&op->arena, slice_of(text, (size_t)len)), (size_t)len),
			ret_keywords->names);
	if (file >= 0)
		close(file);
	return err;
}

int maildir_keywords_find(const struct maildir_keywords *keywords, struct slice name)
{
	for (int i = 0; i < MAILDIR_KEYWORDS_MAX; i++)
		if (slice_equal_nocase(keywords->names[i], name))
			return i;
	return -1;
}

int maildir_keywords_add(struct maildir_keywords *keywords, struct slice name)
{
	int at = maildir_keywords_find(keywords, SLICE(""));
	if (at < 0 || !keyword_is_valid(name))
		return -1;
	memcpy(keywords->added[at], name.ptr, name.len);
	keywords->names[at] = slice_of(keywords->added[at], name.len);
	return at;
}

struct slice maildir_keywords_print(struct arena *arena, const struct maildir_keywords *keywords)
{
	struct buf text = buf_in(arena);
	for (int i = 0; i < MAILDIR_KEYWORDS_MAX; i++)
		if (keywords->names[i].len)
			buf_printf(&text, "%d " SLICE_FMT "\n", i, SLICE_ARG(keywords->names[i]));
	return buf_as_slice(&text);
}
