#pragma once

#include "base/arena.h"

/* A fixed document that is served without a login. A list of documents ends with a NULL path. */
struct http_document {
	const char *path;
	const char *content_type;
	const char *text;
	/* Makes the response to a POST, if the document takes one. */
	const char *(*answer)(struct arena *arena, const void *context, struct slice body);
	const void *context;
	const char *location; /* if set, the response is a redirect to this URL */
};

#define AUTODISCOVER_PATH "/autodiscover/autodiscover.xml"
#define HTTP_DOCUMENT_BODY_MAX KIB(8)

/* Returns NULL if the list has no such document. Outlook varies the case of its path. */
static inline const struct http_document *http_document_find(
	const struct http_document *list, const char *path)
{
	while (list->path &&
		!slice_equal_nocase(slice_from_cstr(list->path), slice_from_cstr(path)))
		list++;
	return list->path ? list : NULL;
}
