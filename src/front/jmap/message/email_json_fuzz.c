/* Takes any bytes as a message. Checks that its Email is valid JSON, that body values keep their
 * limit, that each leaf part is in some list, and that the snippet has no markup except <mark>. */

#include <assert.h>

#include "format/text/charset.h"
#include "format/header.h"
#include "front/jmap/message/body.h"
#include "front/jmap/message/email_json.h"
#include "front/jmap/message/highlight.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

static const char properties[] = EMAIL_CONTENT_DEFAULTS
	" headers bodyStructure header:To:asGroupedAddresses:all header:List-Post:asURLs "
	"header:X:asDate header:X:asText:all header:X:asAddresses header:X:asMessageIds";

static void check_values(json_t *values, size_t most)
{
	const char *id;
	json_t *value;
	json_object_foreach (values, id, value)
		assert(!most || json_string_length(json_object_get(value, "value")) <= most);
}

static void check_lists(const struct body *body)
{
	assert(body->text.count + body->html.count + body->attachments.count >= body->leaves.count);
	assert(body->text.count <= body->leaves.count && body->html.count <= body->leaves.count);
}

static void check_snippet(struct arena *arena, struct slice message)
{
	struct slice text = charset_decode(arena, SLICE("utf-8"), message);
	struct slice term =
		highlight_term(arena, slice_range(text, text.len / 2, text.len / 2 + 3));
	struct slice rest =
		highlight_first(arena, (struct highlight_terms){&term, term.len > 0}, text);
	assert(rest.len <= SNIPPET_BYTES_MAX && utf8_is_valid(rest));
	while ((rest = slice_from(rest, slice_find_char(rest, '<'))).len) {
		assert(slice_starts_with(rest, SLICE("<mark>")) ||
			slice_starts_with(rest, SLICE("</mark>")));
		rest = slice_from(rest, 1);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	const struct slice message = slice_of(bytes, size);
	struct email_source source = {.blob_id = "U1",
		.header = slice_range(message, 0, header_length(message)),
		.content.bytes = message};
	struct selection selection;
	struct jmap_call call;
	json_auto_t *email = NULL;
	jmap_call_begin(&op, NULL, NULL, (struct account_id){0}, &call);
	jmap_put(call.arguments, "fetchAllBodyValues", json_true());
	jmap_put(call.arguments, "maxBodyValueBytes", json_integer((json_int_t)(size % 40)));
	assert(!selection_read(&call, properties, &selection));
	assert(!mime_summarise(&op, message, &source.details));
	if (!email_render(&call, &selection, &source, &email)) {
		char *text = json_dumps(email, JSON_COMPACT);
		assert(text && utf8_is_valid(slice_from_cstr(text)));
		free(text);
		check_values(json_object_get(email, "bodyValues"), size % 40);
	}
	check_lists(body_read(&op.arena, message));
	check_snippet(&op.arena, message);
	jmap_call_end(&call);
	return 0;
}
