#pragma once

/* How every libcurl client of the server connects, and whom it trusts. Any thread. */

#include <curl/curl.h>

/* Initialises libcurl once. Needed only before calls that take no easy handle. */
void curl_start(void);

/* Never NULL. The caller frees it with curl_easy_cleanup. */
CURL *curl_handle_new(void);

/* Resets the handle, but for its open connections, and sets it up for these protocols: TLS 1.2 or
 * later, and no proxy from the environment. A NULL `ca_file` trusts the system's authorities. */
void curl_handle_prepare(CURL *easy, const char *protocols, const char *ca_file);

/* Trusts only the given authorities. */
void curl_handle_distrust_system(CURL *easy);

/* For a probe: the request gets a connection of its own, with a full TLS handshake. */
void curl_handle_isolate(CURL *easy);
