/* Encrypts and signs Web Push messages with OpenSSL. */

#include "front/jmap/push/webpush.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/hmac.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/random.h"
#include "format/text/base64url.h"
#include "front/jmap/push/states.h"

#define RECORD_BYTES 4096
#define TAG_BYTES 16
#define NUMBER_BYTES 32
#define LAST_RECORD 2
#define SIGNATURE_LIFE_S (UINT64_C(12) * 3600)

static struct error *failure(struct op *op, const char *what)
{
	ERR_clear_error();
	return op_fail(op, ERR_INTERNAL, "OpenSSL cannot %s", what);
}

/* Returns NULL unless the point is on the curve. */
static EVP_PKEY *key_of_point(struct slice point)
{
	char group[] = "P-256";
	OSSL_PARAM parameters[] = {
		OSSL_PARAM_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, group, sizeof(group) - 1),
		OSSL_PARAM_octet_string(OSSL_PKEY_PARAM_PUB_KEY, (void *)point.ptr, point.len),
		OSSL_PARAM_END};
	EVP_PKEY *key = NULL;
	EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
	if (!context || EVP_PKEY_fromdata_init(context) != 1 ||
		EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters) != 1)
		ERR_clear_error();
	EVP_PKEY_CTX_free(context);
	return key;
}

bool webpush_keys_are_valid(struct webpush_keys keys)
{
	if (keys.auth.len != WEBPUSH_AUTH_BYTES || keys.point.len != WEBPUSH_POINT_BYTES ||
		AT(keys.point, 0) != POINT_CONVERSION_UNCOMPRESSED)
		return false;
	EVP_PKEY *key = key_of_point(keys.point);
	bool is_valid = key != NULL;
	EVP_PKEY_free(key);
	return is_valid;
}

struct error *webpush_point(struct op *op, EVP_PKEY *key, struct slice *ret_point)
{
	uint8_t *point = arena_alloc(&op->arena, WEBPUSH_POINT_BYTES);
	size_t len = 0;
	if (EVP_PKEY_get_octet_string_param(
		    key, OSSL_PKEY_PARAM_ENCODED_PUBLIC_KEY, point, WEBPUSH_POINT_BYTES, &len) != 1)
		return failure(op, "export a public key");
	*ret_point = slice_of(point, len);
	return NULL;
}

static bool agree(EVP_PKEY *own, struct slice point, uint8_t ret_secret[static NUMBER_BYTES])
{
	size_t len = NUMBER_BYTES;
	EVP_PKEY *peer = key_of_point(point);
	EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_pkey(NULL, own, NULL);
	bool is_done = peer && context && EVP_PKEY_derive_init(context) == 1 &&
		       EVP_PKEY_derive_set_peer(context, peer) == 1 &&
		       EVP_PKEY_derive(context, ret_secret, &len) == 1;
	EVP_PKEY_CTX_free(context);
	EVP_PKEY_free(peer);
	return is_done;
}

/* The first block of HKDF-SHA-256 (RFC 5869). */
static bool derive(struct op *op, struct slice salt, const uint8_t secret[static SHA256_SIZE],
	struct slice info, uint8_t ret_key[static SHA256_SIZE])
{
	uint8_t extracted[SHA256_SIZE];
	struct buf block = buf_in(&op->arena);
	buf_append(&block, info);
	buf_u8(&block, 1);
	return HMAC(EVP_sha256(), salt.ptr, (int)salt.len, secret, SHA256_SIZE, extracted, NULL) &&
	       HMAC(EVP_sha256(), extracted, SHA256_SIZE, (uint8_t *)block.ptr, block.len, ret_key,
		       NULL);
}

static bool append_record(
	struct buf *body, const uint8_t *key, const uint8_t *nonce, struct slice plain)
{
	size_t start = body->len;
	buf_append(body, plain);
	buf_u8(body, LAST_RECORD);
	uint8_t *tag = (uint8_t *)buf_reserve(body, TAG_BYTES);
	uint8_t *record = (uint8_t *)SPAN(*body, start, plain.len + 1);
	body->len += TAG_BYTES;
	int len;
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	bool is_done = cipher && EVP_EncryptInit_ex(cipher, EVP_aes_128_gcm(), NULL, key, nonce) &&
		       EVP_EncryptUpdate(cipher, record, &len, record, (int)plain.len + 1) &&
		       EVP_EncryptFinal_ex(cipher, tag, &len) &&
		       EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1;
	EVP_CIPHER_CTX_free(cipher);
	return is_done;
}

struct error *webpush_encrypt_with(struct op *op, struct webpush_keys to, EVP_PKEY *key,
	struct slice salt, struct slice plain, struct slice *ret_body)
{
	uint8_t shared[NUMBER_BYTES], secret[SHA256_SIZE];
	uint8_t content_key[SHA256_SIZE], nonce[SHA256_SIZE];
	struct slice point;
	TRY(webpush_point(op, key, &point));
	struct buf info = buf_in(&op->arena);
	buf_append(&info, SLICE("WebPush: info\0"));
	buf_append(&info, to.point);
	buf_append(&info, point);
	struct buf body = buf_in(&op->arena);
	buf_append(&body, salt);
	buf_u32(&body, RECORD_BYTES);
	buf_u8(&body, (uint8_t)point.len);
	buf_append(&body, point);
	if (body.len + plain.len + 1 + TAG_BYTES > RECORD_BYTES)
		return op_fail(
			op, ERR_LIMIT, "a push message of %zu bytes is too large", plain.len);
	if (!agree(key, to.point, shared) ||
		!derive(op, to.auth, shared, buf_as_slice(&info), secret) ||
		!derive(op, salt, secret, SLICE("Content-Encoding: aes128gcm\0"), content_key) ||
		!derive(op, salt, secret, SLICE("Content-Encoding: nonce\0"), nonce) ||
		!append_record(&body, content_key, nonce, plain))
		return failure(op, "encrypt a push message");
	*ret_body = buf_as_slice(&body);
	return NULL;
}

struct error *webpush_encrypt(
	struct op *op, struct webpush_keys to, struct slice plain, struct slice *ret_body)
{
	uint8_t salt[WEBPUSH_SALT_BYTES];
	random_bytes(salt, sizeof(salt));
	EVP_PKEY *key = EVP_EC_gen("P-256");
	if (!key)
		return failure(op, "generate a key");
	struct error *err =
		webpush_encrypt_with(op, to, key, slice_of(salt, sizeof(salt)), plain, ret_body);
	EVP_PKEY_free(key);
	return err;
}

/* An ES256 signature is the two numbers R and S, concatenated (RFC 7518 3.4). */
static bool sign(EVP_PKEY *key, const char *text, uint8_t ret_signature[static 2 * NUMBER_BYTES])
{
	uint8_t der[80];
	const uint8_t *at = der;
	size_t len = sizeof(der);
	EVP_MD_CTX *context = EVP_MD_CTX_new();
	bool is_done = context && EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key) == 1 &&
		       EVP_DigestSign(context, der, &len, (const uint8_t *)text, strlen(text)) == 1;
	EVP_MD_CTX_free(context);
	ECDSA_SIG *pair = is_done ? d2i_ECDSA_SIG(NULL, &at, (long)len) : NULL;
	is_done = pair && BN_bn2binpad(ECDSA_SIG_get0_r(pair), ret_signature, NUMBER_BYTES) > 0 &&
		  BN_bn2binpad(ECDSA_SIG_get0_s(pair), ret_signature + NUMBER_BYTES, NUMBER_BYTES) >
			  0;
	ECDSA_SIG_free(pair);
	return is_done;
}

struct error *webpush_authorization(struct op *op, EVP_PKEY *key, struct slice origin,
	const char *contact, const char **ret_value)
{
	struct arena *arena = &op->arena;
	uint8_t signature[2 * NUMBER_BYTES];
	struct slice point;
	TRY(webpush_point(op, key, &point));
	uint64_t expires_s = clock_realtime_us() / US_PER_S + SIGNATURE_LIFE_S;
	json_auto_t *claims = json_pack("{s:s%, s:I, s:s}", "aud", origin.ptr, origin.len, "exp",
		(json_int_t)expires_s, "sub", contact);
	const char *text = arena_printf(arena, "%s.%s",
		base64url_encode(arena, SLICE("{\"typ\":\"JWT\",\"alg\":\"ES256\"}")),
		base64url_encode(arena, push_json_text(arena, claims)));
	if (!claims || !sign(key, text, signature))
		return failure(op, "sign a push message");
	*ret_value = arena_printf(arena, "vapid t=%s.%s, k=%s", text,
		base64url_encode(arena, slice_of(signature, sizeof(signature))),
		base64url_encode(arena, point));
	return NULL;
}
