#include <assert.h>

#include "format/mbox.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The parser must consume the whole file, and return content with CRLF line ends. */
static void check_mbox(struct arena *arena, struct slice rest, enum mbox_format format)
{
	struct mbox_message message;
	while (mbox_next(&rest, format, &message)) {
		struct slice content = mbox_content(arena, message.body, MBOX_RD);
		assert(content.len <= 2 * message.body.len);
		assert(mbox_content(arena, message.body, MBOX_O).len >= content.len);
		assert(mbox_content(arena, message.body, message.format).len >= content.len);
		for (size_t i = 0; i < content.len; i++)
			assert(content.ptr[i] != '\n' || (i && content.ptr[i - 1] == '\r'));
	}
	assert(!rest.len || !slice_starts_with(rest, SLICE("From ")));
}

static void check_keywords(struct slice text)
{
	struct slice names[MAILDIR_KEYWORDS_MAX];
	maildir_keywords_parse(text, names);
	for (size_t i = 0; i < MAILDIR_KEYWORDS_MAX; i++)
		assert(!names[i].len || !memchr(names[i].ptr, '\n', names[i].len));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct arena arena = {0};
	struct slice bytes = slice_of(data, size);
	check_mbox(&arena, bytes, MBOX_AUTO);
	check_mbox(&arena, bytes, MBOX_RD);
	check_keywords(bytes);
	maildir_name_parse(bytes);
	arena_done(&arena);
	return 0;
}
