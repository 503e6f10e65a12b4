#include "format/text/encoded_word.h"

#include "base/buf.h"
#include "base/hex.h"
#include "base/writer.h"
#include "format/text/charset.h"
#include "format/text/charset_label.h"
#include "format/text/encoding.h"
#include "format/header.h"

/* RFC 2047 2 limits an encoded word to 75 characters, but some senders exceed that. */
#define WORD_MAX 2000

struct word {
	struct slice charset;
	char encoding;
	struct slice text;
	size_t length; /* of the whole word, including "=?" and "?=" */
};

/* Parses the encoded word at the start of `text`, which begins with "=?". */
static bool take_word(struct slice text, struct word *ret_word)
{
	text = slice_range(text, 0, WORD_MAX);
	struct slice rest = slice_from(text, 2);
	size_t first = slice_find_char(rest, '?');
	if (first + 2 >= rest.len || AT(rest, first + 2) != '?')
		return false;
	ret_word->charset = slice_range(rest, 0, first);
	ret_word->encoding = ascii_lower(AT(rest, first + 1));
	rest = slice_from(rest, first + 3);
	size_t end = slice_find(rest, SLICE("?="));
	if (end == rest.len)
		return false;
	ret_word->text = slice_range(rest, 0, end);
	ret_word->length = (size_t)(rest.ptr - text.ptr) + end + 2;
	/* RFC 2231 5: a language may follow the charset. */
	ret_word->charset =
		slice_range(ret_word->charset, 0, slice_find_char(ret_word->charset, '*'));
	return (ret_word->encoding == 'b' || ret_word->encoding == 'q') && ret_word->charset.len &&
	       slice_find_char(ret_word->charset, ' ') == ret_word->charset.len;
}

static struct slice decode_q(struct arena *arena, struct slice text)
{
	struct byte_writer bytes = writer_in(arena, text.len + 1);
	for (size_t i = 0; i < text.len; i++) {
		char c = AT(text, i);
		const int byte = c == '=' ? hex_byte_at(text, i + 1) : -1;
		if (byte >= 0) {
			c = (char)byte;
			i += 2;
		} else if (c == '_') {
			c = ' ';
		}
		PUT(&bytes, c);
	}
	return written(&bytes);
}

static struct slice word_bytes(struct arena *arena, const struct word *word)
{
	return word->encoding == 'q' ? decode_q(arena, word->text)
				     : transfer_decode(arena, ENCODING_BASE64, word->text);
}

/* Whether the next word's bytes continue those of the last. Each word of UTF-7, and one with a byte
 * order mark, starts afresh. */
static bool continues(const struct word *last, const struct word *next, struct slice bytes)
{
	const struct charset *charset = charset_find(last->charset);
	if (charset != charset_find(next->charset))
		return false;
	if (charset && charset->kind == CHARSET_WIDE)
		return !slice_starts_with(bytes, SLICE("\xff\xfe")) &&
		       !slice_starts_with(bytes, SLICE("\xfe\xff"));
	return !charset || charset->kind != CHARSET_UTF7;
}

/* Decodes a run of encoded words with only white space between them. Adjacent words in the same
 * charset are joined before conversion, because some senders split a character between two. */
static void decode_run(struct arena *arena, struct buf *out, struct slice *text, struct word word)
{
	struct buf bytes = buf_in(arena);
	struct slice piece = word_bytes(arena, &word);
	for (;;) {
		buf_append(&bytes, piece);
		*text = slice_from(*text, word.length);
		size_t space = 0;
		while (space < text->len && (AT(*text, space) == ' ' || AT(*text, space) == '\t'))
			space++;
		struct slice next = slice_from(*text, space);
		struct word following;
		if (!slice_starts_with(next, SLICE("=?")) || !take_word(next, &following))
			break;
		*text = next;
		piece = word_bytes(arena, &following);
		if (!continues(&word, &following, piece))
			break;
		word = following;
	}
	buf_append(out, charset_decode(arena, word.charset, buf_as_slice(&bytes)));
}

/* Appends text from outside encoded words. It declares no charset, so the charset is guessed. */
static void append_plain(struct arena *arena, struct buf *out, struct slice text)
{
	buf_append(out, charset_decode(arena, SLICE_NONE, text));
}

struct slice encoded_words_decode(struct arena *arena, struct slice value)
{
	struct slice text = header_unfold(arena, value);
	if (slice_find(text, SLICE("=?")) == text.len)
		return charset_decode(arena, SLICE_NONE, text);
	struct buf out = buf_in(arena);
	while (text.len) {
		size_t start = slice_find(text, SLICE("=?"));
		append_plain(arena, &out, slice_range(text, 0, start));
		text = slice_from(text, start);
		struct word word;
		if (text.len && take_word(text, &word)) {
			decode_run(arena, &out, &text, word);
		} else if (text.len) {
			buf_append(&out, slice_range(text, 0, 2));
			text = slice_from(text, 2);
		}
	}
	return buf_as_slice(&out);
}

bool encoded_parameter_split(
	struct arena *arena, struct slice value, struct slice *ret_charset, struct slice *ret_bytes)
{
	struct slice language;
	struct slice rest = value;
	if (!slice_split(&rest, '\'', ret_charset) || !slice_split(&rest, '\'', &language) ||
		!rest.ptr)
		return false;
	*ret_bytes = percent_decode_leniently(arena, rest);
	return true;
}

bool encoded_parameter_decode(struct arena *arena, struct slice value, struct slice *ret_utf8)
{
	struct slice charset, bytes;
	return encoded_parameter_split(arena, value, &charset, &bytes) &&
	       charset_to_utf8(arena, charset, bytes, ret_utf8);
}
