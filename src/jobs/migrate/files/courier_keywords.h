#pragma once

/* Reads the keywords that Courier keeps in a Maildir folder's courierimapkeywords directory. */

#include "base/hash_map.h"
#include "base/op.h"

/* Fills `keywords`, which maps a message's unique name to a struct slice in the arena: its flag
 * list (migrate/flag_list.h). A folder without the directory has none. */
MUST_CHECK struct error *courier_keywords_read(
	struct op *op, const char *folder, struct hash_map *keywords);

/* Parses the file ":list": one keyword per line, an empty line, and then "name:0 2" for each
 * message. Returns false if it is malformed. */
bool courier_keywords_parse(struct arena *arena, struct slice text, struct hash_map *keywords);
