/* Parses arbitrary template files, and fills in what they have. An error must name a line. */

#include <assert.h>

#include "mail/texts/texts.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	const struct slice input = slice_of(bytes, size);
	const struct template_value values[REPORT_VARIABLE_COUNT + QUOTA_TEXT_VARIABLE_COUNT] = {
		{input}, {input}};
	struct site_texts *texts = NULL;
	struct error *err = site_texts_parse(&op, input, &texts);
	assert(!err || (err->kind == ERR_INVALID && strncmp(err->message, "line ", 5) == 0));
	site_texts_install(texts);
	for (enum text_kind kind = 0; kind < TEXT_KIND_COUNT; kind++)
		site_text_make(&op.arena, kind, &input, 1, values);
	site_texts_install(NULL);
	return 0;
}
