#pragma once

/* Loads YAML files, and explains libyaml's syntax errors in terms of the usual mistakes. */

#include <yaml.h>

#include "base/op.h"

/* Loads the file's only document, which has no root if the file is empty. After a success, the
 * caller calls yaml_document_delete(). ERR_INVALID: the message begins with the line. */
MUST_CHECK struct error *yaml_file_load(
	struct op *op, struct slice text, yaml_document_t *ret_document);

/* Returns a static message that explains the parser's error, and sets its line. `text` is the
 * parser's input. */
const char *yaml_problem(const yaml_parser_t *parser, struct slice text, size_t *ret_line);

/* Looks for a no-break space, which text copied from a web page may have and which YAML reads as
 * part of a name. Returns a message and sets *ret_line, or returns NULL if there is none. */
const char *yaml_stray_space(struct slice text, size_t *ret_line);
