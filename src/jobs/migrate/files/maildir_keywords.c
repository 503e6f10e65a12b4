#include "jobs/migrate/files/maildir_keywords.h"

#include "base/buf.h"
#include "jobs/migrate/files/files.h"

#define FILE_MAX 16384

const struct maildir_letter maildir_letters[MAILDIR_LETTER_COUNT] = {{'D', SLICE_INIT("\\Draft")},
	{'F', SLICE_INIT("\\Flagged")}, {'P', SLICE_INIT("$Forwarded")},
	{'R', SLICE_INIT("\\Answered")}, {'S', SLICE_INIT("\\Seen")},
	{'T', SLICE_INIT("\\Deleted")}};

struct error *maildir_keywords_read(
	struct op *op, const char *folder, struct maildir_keywords *ret_keywords)
{
	struct slice text;
	*ret_keywords = (struct maildir_keywords){0};
	TRY(file_read_text(op, folder, MAILDIR_KEYWORDS_FILE, FILE_MAX, &text));
	maildir_keywords_parse(text, ret_keywords->names);
	return NULL;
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
	COPY_BYTES(keywords->added[at], sizeof(keywords->added[at]), name);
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
