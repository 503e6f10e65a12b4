#pragma once

/* What the files that compose a draft share. */

#include "front/jmap/message/draft.h"
#include "front/jmap/message/header_property.h"

#define DRAFT_PARTS_MAX 500

/* A part of textBody, htmlBody or attachments, and where the client put it. */
struct listed_part {
	const json_t *part;
	const char *path;
};

struct draft {
	struct jmap_call *call;
	blob_finder find;
	struct buf *out;
	json_t *values;                  /* bodyValues */
	json_t *not_found;               /* blob ids, as keys */
	uint64_t blob_bytes, text_bytes; /* so far, without encoding */
	size_t part_count;
	struct listed_part *listed;
	size_t listed_count;
};

/* The header of the message or of a part. */
struct draft_header {
	const char *path; /* the path of the header's object, for errors; NULL for the Email */
	json_t *fields;   /* the names that have been written, in lower case, as keys */
};

/* Where a property of the header's object is, for invalidProperties. */
const char *draft_path(struct draft *draft, const struct draft_header *header, const char *name);

bool draft_has_field(const struct draft_header *header, const char *lower_case_name);

/* Fails if the field has been given before. `name` is the property that gives it now. */
MUST_CHECK struct error *draft_claim_field(
	struct draft *draft, struct draft_header *header, const char *name, struct slice field);

/* Claims and writes the field or fields of a property. The value is not null. */
MUST_CHECK struct error *draft_write_field(struct draft *draft, struct draft_header *header,
	const char *name, const struct header_property *property, const json_t *value);

/* Can the text stand between angle brackets, or as a word of its own? */
bool draft_is_word(struct slice text);
bool draft_is_cid(struct slice text);
bool draft_is_language(struct slice tag);

/* Writes an EmailBodyPart. `header` is that of the message for the root part, and a new header
 * otherwise. */
MUST_CHECK struct error *draft_write_part(
	struct draft *draft, struct draft_header *header, json_t *part, unsigned depth);

/* Email/get describes an attachment as its sender did, however badly, and a client that forwards it
 * sends that description back. This function changes or removes the values of a part that cannot be
 * written. */
void draft_repair_attachment(json_t *part);

/* Writes Content-Type and Content-Disposition, and returns the type in lower case. `boundary` is
 * NULL unless the part is a multipart. */
MUST_CHECK struct error *draft_write_type(struct draft *draft, struct draft_header *header,
	json_t *part, const char *boundary, struct slice *ret_type);

/* Writes the fields that every message must have, unless the client gave them. */
void draft_write_defaults(struct draft *draft, const struct draft_header *header);
