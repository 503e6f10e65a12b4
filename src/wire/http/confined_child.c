/* The child of an HTTPS request: runs libcurl on the socket that it was given. */

#include <stdlib.h>

#include "base/buf.h"
#include "base/tls_client.h"
#include "wire/http/confined.h"
#include "wire/http/curl_setup.h"
#include "wire/tls/first_write.h"

struct download {
	struct buf body;
	bool is_cut;
};

static size_t take_body(char *bytes, size_t size, size_t count, void *context)
{
	struct download *download = context;
	download->is_cut = size * count > HTTPS_BODY_MAX - download->body.len;
	if (download->is_cut)
		return 0;
	buf_append(&download->body, slice_of(bytes, size * count));
	return size * count;
}

static curl_socket_t give_socket(void *context, curlsocktype purpose, struct curl_sockaddr *address)
{
	return CHILD_FIRST_FD;
}

/* The socket stays open, so that its state can tell whose failure it was. */
static int keep_socket(void *context, curl_socket_t socket)
{
	return 0;
}

static int skip_connect(void *context, curl_socket_t socket, curlsocktype purpose)
{
	return CURL_SOCKOPT_ALREADY_CONNECTED;
}

/* As libcurl does with a CA file, this trusts an intermediate certificate that is listed. */
static CURLcode prepare_tls(CURL *easy, void *context, void *unused)
{
	SSL_CTX_set1_cert_store(context, SSL_CTX_get_cert_store(authorities_context()));
	X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
	tls_client_offer_groups(context);
	first_write_watch(context);
	return CURLE_OK;
}

static struct curl_slist *append(struct curl_slist *list, const char *text)
{
	list = curl_slist_append(list, text);
	if (!list)
		abort();
	return list;
}

static void set_connection(CURL *easy)
{
	curl_handle_prepare(easy, "https", NULL);
	curl_handle_distrust_system(easy);
	curl_easy_setopt(easy, CURLOPT_CAINFO, (char *)NULL);
	curl_easy_setopt(easy, CURLOPT_SSL_CTX_FUNCTION, prepare_tls);

	/* Any literal address keeps libcurl from resolving the name. */
	curl_easy_setopt(easy, CURLOPT_CONNECT_TO, append(NULL, "::127.0.0.1:"));
	curl_easy_setopt(easy, CURLOPT_OPENSOCKETFUNCTION, give_socket);
	curl_easy_setopt(easy, CURLOPT_CLOSESOCKETFUNCTION, keep_socket);
	curl_easy_setopt(easy, CURLOPT_SOCKOPTFUNCTION, skip_connect);
}

static void set_request(struct arena *arena, CURL *easy, struct slice job)
{
	struct reader reader = reader_of(job);
	curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)reader_varint(&reader));
	curl_easy_setopt(easy, CURLOPT_URL, arena_cstr(arena, reader_slice(&reader)));

	const struct slice body = reader_slice(&reader);
	if (body.len) {
		curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body.len);
		curl_easy_setopt(easy, CURLOPT_POSTFIELDS, body.ptr);
	}

	struct curl_slist *headers = NULL;
	while (reader.rest.len && !reader.failed)
		headers = append(headers, arena_cstr(arena, reader_slice(&reader)));
	curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
}

static struct slice encode_reply(struct arena *arena, CURL *easy, CURLcode result,
	const char *detail, const struct download *download)
{
	long status = 0;
	curl_off_t retry_after_s = 0;
	const char *type = NULL;
	if (result == CURLE_OK || download->is_cut)
		curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
	curl_easy_getinfo(easy, CURLINFO_RETRY_AFTER, &retry_after_s);
	curl_easy_getinfo(easy, CURLINFO_CONTENT_TYPE, &type);

	struct buf reply = buf_in(arena);
	buf_u16(&reply, (uint16_t)status);
	buf_slice(&reply, slice_printf(arena, "%s%s%s", curl_easy_strerror(result),
				  *detail ? ": " : "", detail));
	buf_u32(&reply, retry_after_s > 0 ? (uint32_t)MIN_OF(retry_after_s, INT32_MAX) : 0);
	buf_slice(&reply, slice_range(slice_from_cstr(type), 0, KIB(1)));
	buf_slice(&reply, buf_as_slice(&download->body));
	buf_u8(&reply, download->is_cut);
	/* The URL comes from a recipient's domain or from a client, so a bad one is not our fault.
	 */
	buf_u8(&reply,
		!status && result != CURLE_URL_MALFORMAT && first_write_is_missing(CHILD_FIRST_FD));
	return buf_as_slice(&reply);
}

/* This function frees nothing, because the process ends after it. */
static void run(struct op *op, struct slice setup)
{
	const struct slice job = child_listen(&op->arena);
	if (!job.len)
		return;

	CURL *easy = curl_handle_new();
	struct download download = {buf_in(&op->arena)};
	char detail[CURL_ERROR_SIZE] = "";
	set_connection(easy);
	set_request(&op->arena, easy, job);
	curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, take_body);
	curl_easy_setopt(easy, CURLOPT_WRITEDATA, &download);
	curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, detail);

	const CURLcode result = curl_easy_perform(easy);
	child_tell(encode_reply(&op->arena, easy, result, detail, &download));
}

static void warm_up(struct slice setup)
{
	curl_start();
	authorities_warm_up(setup);
}

CHILD_KIND(https_child, .name = "holdfast-https", .power = CHILD_USES_SOCKETS, .warm_up = warm_up,
	.prepare = authorities_prepare, .run = run);
