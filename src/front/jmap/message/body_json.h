#pragma once

/* Builds EmailBodyPart and EmailBodyValue objects. It does no I/O. */

#include "front/jmap/message/body.h"
#include "front/jmap/message/header_json.h"
#include "front/jmap/message/selection.h"
#include "format/part_map.h"

struct body_view {
	struct rendering *rendering;
	const struct selection *selection;
	const struct body *body;
	const char *blob_id;            /* the message's blob id */
	const struct abridged *content; /* what the body was read from */
};

/* A multipart always has its subParts. */
json_t *body_part_json(const struct body_view *view, const struct body_part *part);
json_t *body_parts_json(const struct body_view *view, const struct part_list *list);

/* Builds the property "bodyValues". */
json_t *body_values_json(const struct body_view *view);
