#pragma once

/* Parses the structure of the configuration file, without knowing any setting. The file maps names
 * to values or to sections, and a section maps names to values. A value is a string or a list of
 * strings. Any other YAML is refused, and the error gives the line. */

#include "base/op.h"

struct config_value {
	struct slice text; /* of a list: its items, separated by ", " */
	bool is_list;
	bool is_null; /* nothing, ~ or null, without quotes */
	size_t line;
};

struct config_reader {
	bool (*is_section)(void *context, struct slice name);
	/* Called for each setting, named "section.key" or "key". The parser prefixes an error with
	 * "file:line: ". */
	struct error *(*value)(
		struct op *op, void *context, struct slice name, const struct config_value *value);
	void *context;
};

/* `text` is UTF-8, and `path` is for messages. */
MUST_CHECK struct error *config_file_parse(
	struct op *op, const char *path, struct slice text, const struct config_reader *reader);
