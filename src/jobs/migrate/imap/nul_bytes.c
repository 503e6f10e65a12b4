#include "jobs/migrate/imap/nul_bytes.h"

#include "base/buf.h"
#include "base/hash_map.h"

#define SUBSTITUTE '\x80'

static bool restore_whole(char *body, size_t length, struct slice binary)
{
	if (length != binary.len)
		return false;
	for (size_t i = 0; i < length; i++)
		if (body[i] != AT(binary, i) && (body[i] != SUBSTITUTE || AT(binary, i)))
			return false;
	memcpy(body, SPAN(binary, 0, length), length);
	return true;
}

/* Takes the next line that contains NUL or 0x80, without its line end. */
static bool next_line(struct slice *rest, struct slice *ret_line)
{
	while (slice_split(rest, '\n', ret_line)) {
		if (slice_ends_with(*ret_line, SLICE("\r")))
			ret_line->len--;
		if (slice_find_char(*ret_line, '\0') < ret_line->len ||
			slice_find_char(*ret_line, SUBSTITUTE) < ret_line->len)
			return true;
	}
	return false;
}

bool nul_bytes_restore(char *body, size_t length, struct slice binary)
{
	static char ambiguous;
	struct hash_map originals = {0}; /* from a line as BODY[] has it to its start in `binary` */
	struct hash_map wanted = {0};
	struct buf key = buf_heap();
	struct slice line;
	bool is_certain = true;
	if (slice_find_char(binary, '\0') == binary.len || restore_whole(body, length, binary))
		return true;
	/* The parts that were not decoded have the same lines in both forms. */
	for (struct slice rest = slice_of(body, length); next_line(&rest, &line);)
		hash_map_put(&wanted, line, body);
	while (next_line(&binary, &line)) {
		key.len = 0;
		for (size_t i = 0; i < line.len; i++)
			buf_append_char(&key, AT(line, i) ? AT(line, i) : SUBSTITUTE);
		if (!hash_map_find(&wanted, buf_as_slice(&key)))
			continue;
		const char *other = hash_map_find(&originals, buf_as_slice(&key));
		bool agrees =
			!other || (other != &ambiguous && memcmp(other, line.ptr, line.len) == 0);
		hash_map_put(&originals, buf_as_slice(&key),
			agrees ? (void *)(uintptr_t)line.ptr : &ambiguous);
	}
	for (struct slice rest = slice_of(body, length); next_line(&rest, &line);) {
		const char *original = hash_map_find(&originals, line);
		if (original == &ambiguous)
			is_certain = false;
		else if (original)
			COPY_BYTES(body + (line.ptr - body), length - (size_t)(line.ptr - body),
				slice_of(original, line.len));
	}
	hash_map_done(&wanted);
	hash_map_done(&originals);
	buf_done(&key);
	return is_certain;
}
