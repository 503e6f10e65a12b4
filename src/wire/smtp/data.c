/* Examines message data and encodes it for the wire. */

#include "wire/smtp/data.h"

#define TEXT_LINE_MAX 998

bool smtp_has_8bit(struct slice data)
{
	uint64_t seen = 0;
	size_t at = 0;
	for (uint64_t word; at + sizeof(word) <= data.len; at += sizeof(word)) {
		LOAD(&word, data, at);
		seen |= word;
	}
	for (; at < data.len; at++)
		seen |= (uint8_t)AT(data, at);
	return seen & UINT64_C(0x8080808080808080);
}

struct smtp_data_traits smtp_data_examine(struct slice data)
{
	struct smtp_data_traits traits = {.has_8bit = smtp_has_8bit(data),
		.is_binary = slice_find_char(data, '\0') < data.len};
	while (data.len) {
		size_t end = slice_find_char(data, '\n');
		bool has_crlf = end < data.len && end && AT(data, end - 1) == '\r';
		struct slice line = slice_range(data, 0, end - has_crlf);
		traits.has_bare_ends |= !has_crlf || slice_find_char(line, '\r') < line.len;
		traits.is_binary |= line.len > TEXT_LINE_MAX;
		traits.text_size += line.len + 2;
		data = slice_from(data, end + 1);
	}
	traits.is_binary |= traits.has_bare_ends;
	return traits;
}

/* Finds the first byte that cannot be sent as it is. Sets what is sent after the bytes before it,
 * and *ret_skipped to the number of bytes that this replaces. */
static size_t find_change(struct smtp_encoder *encoder, size_t *ret_skipped)
{
	struct slice data = encoder->rest;
	size_t at = 0;
	*ret_skipped = 0;
	while (at < data.len) {
		if (!encoder->is_in_line && encoder->stuffs_dots && AT(data, at) == '.') {
			encoder->is_in_line = true;
			encoder->pending = SLICE(".");
			return at;
		}
		struct slice rest = slice_from(data, at);
		const char *line_end = rest.ptr;
		while (line_end < slice_end(rest) && *line_end != '\r' && *line_end != '\n')
			line_end++;
		at += (size_t)(line_end - rest.ptr);
		encoder->is_in_line = true;
		if (at == data.len)
			break;
		if (AT(data, at) == '\r' && at + 1 < data.len && AT(data, at + 1) == '\n') {
			encoder->is_in_line = false;
			at += 2;
			continue;
		}
		encoder->is_in_line = AT(data, at) == '\r';
		encoder->pending = encoder->is_in_line ? SLICE(" ") : SLICE("\r\n");
		*ret_skipped = 1;
		break;
	}
	return at;
}

bool smtp_encoder_next(struct smtp_encoder *encoder, struct slice *ret_piece)
{
	if (encoder->pending.len) {
		*ret_piece = encoder->pending;
		encoder->pending = SLICE_NONE;
		return true;
	}
	if (!encoder->rest.len) {
		bool needs_end = encoder->is_in_line;
		encoder->is_in_line = false;
		*ret_piece = SLICE("\r\n");
		return needs_end;
	}
	size_t skipped;
	size_t length = find_change(encoder, &skipped);
	*ret_piece = slice_range(encoder->rest, 0, length);
	encoder->rest = slice_from(encoder->rest, length + skipped);
	return true;
}
