/* Parses JSON Web Tokens, chooses their keys, and has cjose verify the signatures. */

#include "users/auth/jwt.h"

#include <stdlib.h>

#include <cjose/cjose.h>
#include <openssl/err.h>

#include "base/ascii.h"
#include "users/auth/settings.h"
#include "format/text/base64url.h"

#define KEYS_MAX 64
/* These are the base64 lengths of an RSA modulus of 2048 and of 16384 bits. */
#define MODULUS_MIN 342
#define MODULUS_MAX 2731

struct jwt_algorithm {
	const char *name, *key_type;
	const char *curve; /* NULL: none */
};

static const struct jwt_algorithm supported[] = {{"RS256", "RSA", NULL}, {"RS384", "RSA", NULL},
	{"RS512", "RSA", NULL}, {"PS256", "RSA", NULL}, {"PS384", "RSA", NULL},
	{"PS512", "RSA", NULL}, {"ES256", "EC", "P-256"}, {"ES384", "EC", "P-384"},
	{"ES512", "EC", "P-521"}};

struct jwt_keys {
	size_t count;
	struct {
		json_t *description;
		cjose_jwk_t *native;
	} items[KEYS_MAX];
};

static struct slice member(const json_t *object, const char *name)
{
	return json_member_slice(object, name);
}

static bool member_is(const json_t *object, const char *name, const char *wanted)
{
	return slice_equal(member(object, name), slice_from_cstr(wanted));
}

static bool member_is_absent_or(const json_t *object, const char *name, const char *wanted)
{
	return !json_object_get(object, name) || member_is(object, name, wanted);
}

static const struct jwt_algorithm *find_algorithm(struct slice name)
{
	for (size_t i = 0; i < ARRAY_SIZE(supported); i++)
		if (slice_equal(name, slice_from_cstr(supported[i].name)))
			return &supported[i];
	return NULL;
}

bool jwt_algorithm_is_supported(struct slice name)
{
	return find_algorithm(name) != NULL;
}

/* cjose aborts on misplaced padding, so it is given only text that passes this check. */
static bool is_base64url(struct slice text)
{
	return text.len && text.len % 4 != 1 && ascii_all_alnum_or(text, "-_");
}

static json_t *take_object(struct arena *arena, struct slice *rest)
{
	struct slice part, bytes;
	if (!slice_split(rest, '.', &part) || !is_base64url(part) ||
		!base64url_decode(arena, part, &bytes))
		return NULL;
	return json_loadb(bytes.ptr, bytes.len, JSON_REJECT_DUPLICATES, NULL);
}

const char *jwt_parse(
	struct arena *arena, struct slice text, const char *algorithms, struct jwt *ret_jwt)
{
	struct slice rest = text;
	*ret_jwt = (struct jwt){.text = text};
	ret_jwt->header = take_object(arena, &rest);
	ret_jwt->claims = take_object(arena, &rest);
	if (!json_is_object(ret_jwt->header) || !json_is_object(ret_jwt->claims) ||
		!is_base64url(rest))
		return "it is not a signed JWT";
	struct slice name = member(ret_jwt->header, "alg");
	ret_jwt->algorithm = find_algorithm(name);
	if (!ret_jwt->algorithm || !login_list_has(algorithms, name))
		return "its algorithm is not in oidc.algorithms";
	return json_object_get(ret_jwt->header, "crit") ? "it has a critical header extension"
							: NULL;
}

void jwt_done(struct jwt *jwt)
{
	json_decref(jwt->header);
	json_decref(jwt->claims);
}

/* Returns a key's parameter without the padding that some providers add. The result is empty if the
 * parameter is missing or malformed. */
static struct slice parameter(const json_t *key, const char *name)
{
	struct slice text = member(key, name);
	while (slice_ends_with(text, SLICE("=")))
		text.len--;
	return is_base64url(text) ? text : SLICE_NONE;
}

/* Returns the key's public parameters, or NULL unless all of them are present. */
static json_t *public_part(const json_t *key)
{
	struct slice n = parameter(key, "n"), e = parameter(key, "e");
	struct slice x = parameter(key, "x"), y = parameter(key, "y");
	if (member_is(key, "kty", "RSA") && n.len >= MODULUS_MIN && n.len <= MODULUS_MAX && e.len)
		return json_pack(
			"{s:s, s:s%, s:s%}", "kty", "RSA", "n", n.ptr, n.len, "e", e.ptr, e.len);
	if (member_is(key, "kty", "EC") && x.len && y.len)
		return json_pack("{s:s, s:s, s:s%, s:s%}", "kty", "EC", "crv",
			member(key, "crv").ptr, "x", x.ptr, x.len, "y", y.ptr, y.len);
	return NULL;
}

static void add_key(struct jwt_keys *keys, const json_t *key)
{
	json_auto_t *parameters = member_is_absent_or(key, "use", "sig") ? public_part(key) : NULL;
	cjose_jwk_t *native = parameters ? cjose_jwk_import_json(parameters, NULL) : NULL;
	/* A later TLS call in this thread would mistake OpenSSL's queued errors for its own. */
	ERR_clear_error();
	if (!native)
		return;
	keys->items[keys->count].description = json_deep_copy(key);
	keys->items[keys->count++].native = native;
}

struct jwt_keys *jwt_keys_new(const json_t *key_set)
{
	const json_t *list = json_object_get(key_set, "keys");
	struct jwt_keys *keys = HEAP_NEW(struct jwt_keys);
	keys->count = 0;
	for (size_t i = 0; i < json_array_size(list) && keys->count < KEYS_MAX; i++)
		add_key(keys, json_array_get(list, i));
	if (keys->count)
		return keys;
	free(keys);
	return NULL;
}

void jwt_keys_free(struct jwt_keys *keys)
{
	for (size_t i = 0; keys && i < keys->count; i++) {
		json_decref(keys->items[i].description);
		cjose_jwk_release(keys->items[i].native);
	}
	free(keys);
}

static bool key_fits(const json_t *key, const struct jwt *jwt)
{
	const struct jwt_algorithm *algorithm = jwt->algorithm;
	struct slice id = member(jwt->header, "kid");
	return member_is(key, "kty", algorithm->key_type) &&
	       (!algorithm->curve || member_is(key, "crv", algorithm->curve)) &&
	       member_is_absent_or(key, "alg", algorithm->name) &&
	       (!id.ptr || slice_equal(id, member(key, "kid")));
}

static bool is_signed_by(struct slice text, const cjose_jwk_t *key)
{
	cjose_jws_t *jws = cjose_jws_import(text.ptr, text.len, NULL);
	bool is_valid = jws && cjose_jws_verify(jws, key, NULL);
	cjose_jws_release(jws);
	ERR_clear_error();
	return is_valid;
}

bool jwt_verify(const struct jwt *jwt, const struct jwt_keys *keys)
{
	for (size_t i = 0; i < keys->count; i++)
		if (key_fits(keys->items[i].description, jwt) &&
			is_signed_by(jwt->text, keys->items[i].native))
			return true;
	return false;
}
