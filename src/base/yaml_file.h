#pragma once

/* Loads YAML files, and explains libyaml's syntax errors in terms of the usual mistakes. */

#include <yaml.h>

#include "base/op.h"

/* Loads the file's only document, which has no root if the file is empty. After a success, the
 * caller calls yaml_document_delete(). ERR_INVALID: the message begins with the line. */
MUST_CHECK struct error *yaml_file_load(
	struct op *op, struct slice text, yaml_document_t *ret_document);

/* `text` is what the failed parser was given. The message is static. */
const char *yaml_problem(const yaml_parser_t *parser, struct slice text, size_t *ret_line);

/* Text copied from a web page may have no-break spaces, which YAML reads as part of a name. NULL,
 * and *ret_line unchanged, if there is none. */
const char *yaml_stray_space(struct slice text, size_t *ret_line);
