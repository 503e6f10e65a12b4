/* AWS Signature Version 4. libcurl can sign too, but that takes a fifth of the cost of storing a
 * message: it derives the day's key for every request, and processes hashes and text byte by
 * byte. */

#include <stdlib.h>

#include <openssl/core_names.h>

#include "base/hex.h"
#include "base/time_text.h"
#include "wire/s3/s3_private.h"

#define ALGORITHM "AWS4-HMAC-SHA256"
#define DAY_LENGTH 8

EVP_MAC_CTX *s3_hmac_new(void)
{
	OSSL_PARAM parameters[] = {
		OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, (char[]){"SHA256"}, 0),
		OSSL_PARAM_construct_end()};
	EVP_MAC *mac = EVP_MAC_fetch(NULL, "HMAC", NULL);
	EVP_MAC_CTX *context = EVP_MAC_CTX_new(mac);
	EVP_MAC_free(mac);
	if (!context || EVP_MAC_CTX_set_params(context, parameters) != 1)
		abort();
	return context;
}

static void hmac(const struct s3 *s3, struct slice key, struct slice text,
	uint8_t ret_mac[static SHA256_SIZE])
{
	size_t len;
	EVP_MAC_CTX *context = EVP_MAC_CTX_dup(s3->hmac);
	if (!context || EVP_MAC_init(context, (const unsigned char *)key.ptr, key.len, NULL) != 1 ||
		EVP_MAC_update(context, (const unsigned char *)text.ptr, text.len) != 1 ||
		EVP_MAC_final(context, ret_mac, &len, SHA256_SIZE) != 1)
		abort();
	EVP_MAC_CTX_free(context);
}

static void derive_key(struct arena *arena, struct s3 *s3, struct slice day)
{
	const char *secret =
		arena_printf(arena, "AWS4" SLICE_FMT, SLICE_ARG(s3->credentials.secret_key));
	const struct slice key = slice_of(s3->day_key, sizeof(s3->day_key));
	hmac(s3, slice_from_cstr(secret), day, s3->day_key);
	hmac(s3, key, slice_from_cstr(s3->config.region), s3->day_key);
	hmac(s3, key, SLICE("s3"), s3->day_key);
	hmac(s3, key, SLICE("aws4_request"), s3->day_key);
	memcpy(s3->day, SPAN(day, 0, DAY_LENGTH), DAY_LENGTH);
}

/* The parts of one set of credentials, which another thread may replace at any time. */
struct signer {
	struct slice access_key, session_token;
	uint8_t key[SHA256_SIZE];
};

static void find_signer(
	struct arena *arena, struct s3 *s3, struct slice day, struct signer *ret_signer)
{
	AUTO_LOCK(&s3->day_lock);
	if (!slice_equal(slice_of(s3->day, DAY_LENGTH), day))
		derive_key(arena, s3, day);
	memcpy(ret_signer->key, s3->day_key, sizeof(ret_signer->key));
	ret_signer->access_key = arena_dup(arena, s3->credentials.access_key);
	ret_signer->session_token = arena_dup(arena, s3->credentials.session_token);
}

static struct slice name_of(const char *header)
{
	struct slice text = slice_from_cstr(header);
	return slice_range(text, 0, slice_find_char(text, ':'));
}

static int by_name(const void *one, const void *other)
{
	return slice_compare(
		name_of(*(const char *const *)one), name_of(*(const char *const *)other));
}

static struct slice host_of(struct slice url)
{
	struct slice rest = slice_from(url, slice_find(url, SLICE("://")) + 3);
	return slice_range(rest, 0, slice_find_char(rest, '/'));
}

/* Builds the canonical request, whose hash is signed. Appends the signed headers' names to
 * *ret_names, as in "content-type;host". */
static struct slice canonical(struct arena *arena, const struct s3_request *request,
	const char *const *headers, size_t count, const char *body_hash, struct buf *ret_names)
{
	struct slice url = slice_from_cstr(request->url), host = host_of(url);
	struct slice path = slice_from(url, (size_t)(slice_end(host) - url.ptr));
	size_t query = slice_find_char(path, '?');
	struct buf text = buf_in(arena);
	buf_reserve(&text, url.len + 512);
	buf_printf(&text, "%s\n" SLICE_FMT "\n" SLICE_FMT "\n", s3_method_name(request->method),
		SLICE_ARG(slice_range(path, 0, query)), SLICE_ARG(slice_from(path, query + 1)));
	for (size_t i = 0; i < count; i++) {
		struct slice name = name_of(headers[i]);
		buf_append(&text, name);
		buf_append_char(&text, ':');
		buf_append(&text, slice_trim(slice_from_cstr(headers[i] + name.len + 1)));
		buf_append_char(&text, '\n');
		if (i)
			buf_append_char(ret_names, ';');
		buf_append(ret_names, name);
	}
	buf_printf(&text, "\n" SLICE_FMT "\n%s", SLICE_ARG(buf_as_slice(ret_names)), body_hash);
	return buf_as_slice(&text);
}

size_t s3_sign(struct arena *arena, struct s3 *s3, const struct s3_request *request,
	const char **headers, size_t count, uint64_t now_s)
{
	uint8_t digest[SHA256_SIZE];
	const char *when = time_text_utc(arena, "%Y%m%dT%H%M%SZ", (int64_t)now_s);
	if (!request->sha256.len)
		sha256_of(SLICE(""), digest);
	const char *body_hash = hex_format(
		arena, request->sha256.len ? request->sha256 : slice_of(digest, sizeof(digest)));
	headers[count++] = arena_printf(
		arena, "host: " SLICE_FMT, SLICE_ARG(host_of(slice_from_cstr(request->url))));
	headers[count++] = arena_printf(arena, "x-amz-content-sha256: %s", body_hash);
	headers[count++] = arena_printf(arena, "x-amz-date: %s", when);
	struct signer signer;
	find_signer(arena, s3, slice_of(when, DAY_LENGTH), &signer);
	if (signer.session_token.len)
		headers[count++] = arena_printf(
			arena, "x-amz-security-token: " SLICE_FMT, SLICE_ARG(signer.session_token));
	qsort((void *)headers, count, sizeof(*headers), by_name);

	struct buf names = buf_in(arena);
	sha256_of(canonical(arena, request, headers, count, body_hash, &names), digest);
	const char *scope =
		arena_printf(arena, "%.*s/%s/s3/aws4_request", DAY_LENGTH, when, s3->config.region);
	const char *text = arena_printf(arena, ALGORITHM "\n%s\n%s\n%s", when, scope,
		hex_format(arena, slice_of(digest, sizeof(digest))));
	hmac(s3, slice_of(signer.key, sizeof(signer.key)), slice_from_cstr(text), digest);
	headers[count++] = arena_printf(arena,
		"Authorization: " ALGORITHM " Credential=" SLICE_FMT "/%s, SignedHeaders=" SLICE_FMT
		", Signature=%s",
		SLICE_ARG(signer.access_key), scope, SLICE_ARG(buf_as_slice(&names)),
		hex_format(arena, slice_of(digest, sizeof(digest))));
	return count;
}
