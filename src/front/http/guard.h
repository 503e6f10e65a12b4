#pragma once

/* Refuses headers that libmicrohttpd accepts but that allow request smuggling. */

#include <microhttpd.h>

/* Returns NULL if the headers are sound, and otherwise what is wrong. Call this before the body is
 * read. */
const char *http_guard(struct MHD_Connection *connection, const char *version);
