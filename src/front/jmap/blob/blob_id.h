#pragma once

/* Blob ids: a letter for the kind of source, the source's name, and then "_OFFSET" for each step
 * into a MIME part. OFFSET is where the part's header begins in the blob that the preceding part of
 * the id names. These functions do no I/O. */

#include "format/mime.h"

#define JMAP_UPLOAD_BLOB 'U'
#define JMAP_BLOB_NAME_MAX 120
#define JMAP_BLOB_STEPS_MAX 10

struct jmap_blob_id {
	char kind;
	struct slice name; /* letters, digits and hyphens */
	uint32_t steps[JMAP_BLOB_STEPS_MAX];
	size_t step_count;
};

/* Accepts only one spelling of each id. The name borrows from the text. */
bool jmap_blob_id_parse(struct slice text, struct jmap_blob_id *ret_id);

/* The id of a part of the message that has the blob id `message_id`. */
const char *jmap_part_blob_id(struct arena *arena, const char *message_id, size_t header_start);

/* Follows one step of a blob id. Returns NULL if there is no such part. */
const struct mime_part *jmap_find_part(const struct mime_part *root, size_t header_start);

/* Follows the steps from the source's bytes. Returns false if there is no such part. */
bool jmap_blob_extract(struct arena *arena, const struct jmap_blob_id *id, struct slice source,
	struct slice *ret_bytes);

/* Like mime_next(), but it does not enter attached messages. */
const struct mime_part *jmap_next_part(const struct mime_part *part);

/* The body without its transfer encoding. */
struct slice jmap_part_bytes(
	struct arena *arena, struct slice message, const struct mime_part *part);
