/* Fuzzes the small parsers of base: tokens, escapes, host and port, and times. */

#include <assert.h>

#include "base/hex.h"
#include "base/host.h"
#include "base/lexer.h"
#include "base/rfc3339.h"

static void check_round_trips(struct arena *arena, struct slice input)
{
	struct buf percent = buf_in(arena), xtext = buf_in(arena), quoted = buf_in(arena);
	percent_encode(&percent, input, URI_UNRESERVED);
	assert(slice_equal(percent_decode_leniently(arena, buf_as_slice(&percent)), input));
	xtext_encode(&xtext, input);
	assert(slice_equal(xtext_decode(arena, buf_as_slice(&xtext)), input));

	lex_append_quoted(&quoted, input);
	struct slice rest = buf_as_slice(&quoted), text;
	const bool is_taken = lex_take_quoted(arena, &rest, &text);
	assert(is_taken && !rest.len && slice_equal(text, input));
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	const struct slice input = slice_of(bytes, size);
	struct slice rest = input, text;
	struct host_port parts;
	check_round_trips(&op.arena, input);
	if (percent_decode(&op.arena, input, &text))
		assert(slice_find_char(text, '\0') == text.len);
	xtext_decode(&op.arena, input);
	rfc3339_parse(input, &(int64_t){0});
	if (host_port_parse(input, &parts))
		assert(parts.host.len < input.len);
	host_take(&rest);
	host_parse_optional_port(rest, &parts.port);

	rest = input;
	const bool is_quoted = lex_take_quoted(&op.arena, &rest, &text) && !rest.len;
	assert(is_quoted == lex_is_quoted_string(input));
	lex_skip_cfws_leniently(&rest);
	assert(!slice_starts_with(rest, SLICE("(")));
	return 0;
}
