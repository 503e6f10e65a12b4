/* PushSubscription/get and PushSubscription/set (RFC 8620 section 7.2). */

#include <openssl/crypto.h>

#include "base/clock.h"
#include "base/random.h"
#include "format/text/base64url.h"
#include "front/jmap/core/get.h"
#include "front/jmap/core/set.h"
#include "front/jmap/http/fields.h"
#include "front/jmap/push/capabilities.h"
#include "front/jmap/push/pusher.h"
#include "front/jmap/push/states.h"
#include "front/jmap/push/subscriptions.h"
#include "front/jmap/push/webpush.h"
#include "mail/store/store.h"
#include "wire/http/http.h"

#define SUBSCRIPTIONS_MAX 16
#define LIFETIME_MAX_S (INT64_C(30) * 86400)
#define DEVICE_MAX 255
#define URL_MAX 2048
#define CODE_BYTES 24

static struct engine *engine_of(const struct jmap_call *call)
{
	return mail_store_engine(call->service->store);
}

static struct error *list_all(
	struct jmap_call *call, struct subscription **ret_all, size_t *ret_count)
{
	return jmap_pusher_subscriptions(
		call->op, call->service->pusher, call->user->who.account, ret_all, ret_count);
}

/* A client sees only the subscriptions that its own password or token has created. */
static bool is_own(const struct jmap_call *call, const struct subscription *subscription)
{
	return uuid_equal(subscription->row.credential, call->user->credential);
}

static json_t *expiry_json(const struct push_subscription *row)
{
	return jmap_utc_date((int64_t)(row->expires_us / US_PER_S));
}

static json_t *describe(const struct subscription *subscription)
{
	const struct push_subscription *row = &subscription->row;
	return json_pack("{s:o, s:o, s:o?, s:o, s:o?}", "id",
		jmap_id_json(JMAP_PUSH_SUBSCRIPTION, subscription->id), "deviceClientId",
		jmap_text(row->device), "verificationCode",
		row->is_verified ? jmap_text(row->code) : NULL, "expires", expiry_json(row),
		"types", json_loadb(row->types.ptr, row->types.len, 0, NULL));
}

struct error *jmap_push_subscription_get(struct jmap_call *call)
{
	json_t *properties = NULL;
	struct subscription *all;
	size_t count;
	TRY(jmap_argument_strings(call, "properties", &properties));
	for (size_t i = 0; i < json_array_size(properties); i++)
		if (jmap_is_listed("url keys", json_string_value(json_array_get(properties, i))))
			return jmap_fail(call, "forbidden", "url and keys cannot be read");
	TRY(list_all(call, &all, &count));
	json_t *objects = jmap_keep(call, json_array());
	for (size_t i = 0; i < count; i++)
		if (is_own(call, &all[i]))
			jmap_add(objects, describe(&all[i]));
	TRY(jmap_get_from(call, "id deviceClientId verificationCode expires types", "", objects));
	json_object_del(call->result, "state");
	return NULL;
}

/* ---- Properties ---- */

static struct error *read_url(struct jmap_call *call, json_t *object, struct push_subscription *row)
{
	row->url = json_slice(json_object_get(object, "url"));
	bool is_valid = row->url.len <= URL_MAX && slice_starts_with(row->url, SLICE("https://")) &&
			http_is_origin(url_origin(row->url));
	for (size_t i = 0; i < row->url.len; i++)
		is_valid = is_valid && AT(row->url, i) > ' ' && AT(row->url, i) <= '~';
	if (is_valid)
		return NULL;
	return jmap_fail_property(
		call, "url", "url must be an https:// URL of up to %d ASCII characters", URL_MAX);
}

static struct error *read_keys(
	struct jmap_call *call, json_t *object, struct push_subscription *row)
{
	struct arena *arena = &call->op->arena;
	json_t *keys = jmap_member(object, "keys");
	if (!keys || (base64url_decode(
			      arena, json_slice(jmap_member(keys, "p256dh")), &row->key_point) &&
			     base64url_decode(arena, json_slice(jmap_member(keys, "auth")),
				     &row->key_auth) &&
			     webpush_keys_are_valid(
				     (struct webpush_keys){row->key_point, row->key_auth})))
		return NULL;
	return jmap_fail_property(call, "keys",
		"p256dh must be an uncompressed P-256 point and auth 16 bytes, both in base64url");
}

/* Reads the properties that can change. An expiry that the server has chosen is reported. */
static struct error *read_terms(
	struct jmap_call *call, json_t *object, struct push_subscription *row, json_t *report)
{
	json_t *types = jmap_member(object, "types");
	json_t *expires = jmap_member(object, "expires");
	int64_t now_s = (int64_t)(clock_realtime_us() / US_PER_S);
	int64_t wanted_s = INT64_MAX;
	if (!push_is_type_list(types))
		return jmap_fail_property(call, "types", "types must be an array of type names");
	if (expires && (!jmap_date_parse(expires, &wanted_s, NULL) || wanted_s <= now_s))
		return jmap_fail_property(
			call, "expires", "expires must be a UTCDate in the future");
	row->types = types ? push_json_text(&call->op->arena, types) : SLICE_NONE;
	row->expires_us = (uint64_t)MIN_OF(wanted_s, now_s + LIFETIME_MAX_S) * US_PER_S;
	json_auto_t *granted = expiry_json(row);
	if (!json_equal(granted, expires))
		json_object_set(report, "expires", granted);
	return NULL;
}

static struct error *read_new(
	struct jmap_call *call, json_t *object, struct push_subscription *row, json_t *report)
{
	TRY(jmap_check_writable(
		call, NULL, object, "deviceClientId url keys verificationCode expires types"));
	row->device = json_slice(json_object_get(object, "deviceClientId"));
	if (!row->device.len || row->device.len > DEVICE_MAX)
		return jmap_fail_property(call, "deviceClientId",
			"deviceClientId must be a string of 1 to %d bytes", DEVICE_MAX);
	if (jmap_member(object, "verificationCode"))
		return jmap_fail_property(
			call, "verificationCode", "a new subscription has no verificationCode");
	TRY(read_url(call, object, row));
	TRY(read_keys(call, object, row));
	return read_terms(call, object, row, report);
}

/* ---- Changes ---- */

static struct error *create(struct jmap_call *call, void *context, json_t *object, json_t *report)
{
	uint8_t code[CODE_BYTES];
	struct subscription *all;
	size_t count;
	struct subscription made = {.user = call->user->who.account,
		.id = uuid_v7(),
		.row.credential = call->user->credential};
	TRY(read_new(call, object, &made.row, report));
	TRY(list_all(call, &all, &count));
	if (count >= SUBSCRIPTIONS_MAX)
		return jmap_fail(
			call, "overQuota", "a user can have %d subscriptions", SUBSCRIPTIONS_MAX);
	if (!jmap_pusher_admits(call->service->pusher, made.user))
		return jmap_fail(call, "rateLimit", "too many subscriptions were created recently");
	random_bytes(code, sizeof(code));
	made.row.code =
		slice_from_cstr(base64url_encode(&call->op->arena, slice_of(code, sizeof(code))));
	TRY(subscription_save(call->op, engine_of(call), &made));
	jmap_pusher_verify(call->service->pusher, made.user, made.id);
	jmap_put(report, "id", jmap_id_json(JMAP_PUSH_SUBSCRIPTION, made.id));
	static const char *const nullable[] = {"keys", "verificationCode", "types"};
	for (size_t i = 0; i < ARRAY_SIZE(nullable); i++)
		if (!json_object_get(object, nullable[i]))
			jmap_put(report, nullable[i], json_null());
	return NULL;
}

static struct error *find(struct jmap_call *call, const char *id, struct subscription *ret_found)
{
	struct subscription *all;
	size_t count = 0;
	struct uuid wanted;
	if (jmap_id_parse(id, JMAP_PUSH_SUBSCRIPTION, &wanted))
		TRY(list_all(call, &all, &count));
	for (size_t i = 0; i < count; i++) {
		if (uuid_equal(all[i].id, wanted) && is_own(call, &all[i])) {
			*ret_found = all[i];
			return NULL;
		}
	}
	return jmap_fail(call, "notFound", "no such subscription");
}

/* Checks the verification code. The current states are then stored as sent, so that only later
 * changes are reported. */
static struct error *verify(struct jmap_call *call, struct subscription *subscription, json_t *code)
{
	struct slice given = json_slice(code);
	struct slice sent = subscription->row.code;
	json_auto_t *states = NULL;
	if (given.len != sent.len || CRYPTO_memcmp(given.ptr, sent.ptr, sent.len) != 0)
		return jmap_fail_property(call, "verificationCode", "the code is wrong");
	if (subscription->row.is_verified)
		return NULL;
	subscription->row.is_verified = true;
	TRY(push_read_all_states(call->op, call->service, call->user, &states));
	return subscription_save_sent(
		call->op, engine_of(call), subscription, push_json_text(&call->op->arena, states));
}

static struct error *update(
	struct jmap_call *call, void *context, const char *id, json_t *patch, json_t *report)
{
	struct subscription subscription;
	json_t *after;
	TRY(find(call, id, &subscription));
	json_t *before = jmap_keep(call, describe(&subscription));
	TRY(jmap_patch(call, before, patch, &after));
	TRY(jmap_check_writable(call, before, after, "verificationCode expires types"));
	TRY(read_terms(call, after, &subscription.row, report));
	json_t *code = jmap_member(after, "verificationCode");
	if (code || subscription.row.is_verified)
		TRY(verify(call, &subscription, code));
	return subscription_save(call->op, engine_of(call), &subscription);
}

static struct error *destroy(struct jmap_call *call, void *context, const char *id)
{
	struct subscription subscription;
	TRY(find(call, id, &subscription));
	return subscription_delete(call->op, engine_of(call), &subscription);
}

struct error *jmap_push_subscription_set(struct jmap_call *call)
{
	static const struct jmap_setter setter = {
		.create = create, .update = update, .destroy = destroy};
	return jmap_set(call, &setter, NULL);
}
