/* Decides what each subscription is told, and posts it to the push service (RFC 8030). */

#include "front/jmap/push/notify.h"

#include "users/auth/token.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "users/directory/accounts.h"
#include "front/jmap/core/json.h"
#include "front/jmap/http/fields.h"
#include "front/jmap/http/settings.h"
#include "front/jmap/push/capabilities.h"
#include "front/jmap/push/delivery.h"
#include "front/jmap/push/service.h"
#include "front/jmap/push/states.h"
#include "front/jmap/push/webpush.h"
#include "net/net.h"

METRIC_COUNTER(sent, "jmap_push_sent_total", "Messages that push services accepted");
METRIC_COUNTER(failed, "jmap_push_failures_total",
	"Messages that did not reach a push service or that it refused");

METRIC_COUNTER(rounds, "jmap_push_rounds_total",
	"Checks of whether a user's push subscriptions must be notified");

#define THROTTLED_PAUSE_S 30

enum outcome { OUTCOME_SENT, OUTCOME_RETRY, OUTCOME_REFUSED, OUTCOME_GONE };

void notifier_init(struct notifier *notifier, const struct jmap_service *service,
	const struct auth_backend *auth)
{
	*notifier = (struct notifier){
		.service = service, .auth = auth, .engine = mail_store_engine(service->store)};
	vapid_init(&notifier->vapid, notifier->engine);
}

void notifier_done(struct notifier *notifier)
{
	vapid_done(&notifier->vapid);
}

struct error *notifier_subscriptions(struct op *op, struct notifier *notifier,
	struct account_id user, struct subscription **ret_all, size_t *ret_count)
{
	size_t count;
	TRY(subscriptions_read(op, notifier->engine, user, ret_all, &count));
	*ret_count = 0;
	for (size_t i = 0; i < count; i++) {
		const struct subscription *one = &(*ret_all)[i];
		const struct auth_identity creator = {
			.account = user, .credential = one->row.credential};
		bool is_live = clock_realtime_us() < one->row.expires_us;
		if (is_live)
			TRY(credential_is_current(op, notifier->service->accounts, notifier->auth,
				&creator, &is_live));
		if (is_live)
			(*ret_all)[(*ret_count)++] = *one;
		else
			TRY(subscription_delete(op, notifier->engine, one));
	}
	return NULL;
}

static struct slice origin_of(struct op *op, const struct subscription *subscription)
{
	struct slice origin = lower_ascii(op, url_origin(subscription->row.url));
	return slice_ends_with(origin, SLICE(":443"))
		       ? slice_range(origin, 0, origin.len - strlen(":443"))
		       : origin;
}

static enum outcome judge(
	const struct error *err, const struct https_response *response, struct notify_round *round)
{
	const int status = err ? 0 : response->status;
	if (status / 100 == 2)
		return OUTCOME_SENT;
	if ((err && err->kind == ERR_DENIED) || status == 404 || status == 410)
		return OUTCOME_GONE;
	if (status && status != 429 && status < 500)
		return OUTCOME_REFUSED;
	if (status == 429)
		round->pause_s =
			response->retry_after_s ? response->retry_after_s : THROTTLED_PAUSE_S;
	round->must_retry = true;
	return OUTCOME_RETRY;
}

/* The path of the URL is a secret, so only the origin is logged. */
static void log_failure(struct op *op, const struct subscription *subscription,
	const struct error *err, const struct https_response *response)
{
	const char *problem =
		err ? err->message : arena_printf(&op->arena, "status %d", response->status);
	metric_add(&failed, 1);
	log_info(op, "jmap-push-failed", FIELD_ID("account", op, subscription->user.uuid),
		FIELD_SLICE("service", origin_of(op, subscription)), FIELD_TEXT("error", problem));
}

static struct error *post(struct op *op, struct notifier *notifier, struct notify_round *round,
	const struct subscription *to, const json_t *message, enum outcome *ret_outcome)
{
	const struct webpush_keys keys = {to->row.key_point, to->row.key_auth};
	struct slice body = push_json_text(&op->arena, message);
	const char *authorization;
	EVP_PKEY *key;
	if (keys.point.len)
		TRY(webpush_encrypt(op, keys, body, &body));
	TRY(vapid_key(op, &notifier->vapid, &key));
	TRY(webpush_authorization(op, key, origin_of(op, to),
		arena_printf(&op->arena, "mailto:postmaster@%s", net_server_name()),
		&authorization));
	const char *const headers[] = {"Content-Type: application/json", "TTL: 86400",
		arena_printf(&op->arena, "Authorization: %s", authorization),
		"Content-Encoding: aes128gcm"};
	const struct https_request request = {.url = arena_cstr(&op->arena, to->row.url),
		.headers = headers,
		.header_count = ARRAY_SIZE(headers) - !keys.point.len,
		.body = body,
		.is_cancelled = &notifier->is_stopping};
	struct https_response response = {0};
	const struct error *err = push_service_post(op, request, &response);
	*ret_outcome = judge(err, &response, round);
	if (*ret_outcome == OUTCOME_SENT)
		metric_add(&sent, 1);
	else
		log_failure(op, to, err, &response);
	return *ret_outcome == OUTCOME_GONE ? subscription_delete(op, notifier->engine, to) : NULL;
}

static struct error *send_code(struct op *op, struct notifier *notifier, struct notify_round *round,
	const struct subscription *to)
{
	struct uuid *ids = (struct uuid *)(void *)round->unverified.ptr;
	size_t count = round->unverified.len / sizeof(*ids);
	size_t at = 0;
	while (at < count && !uuid_equal(ids[at], to->id))
		at++;
	if (at == count)
		return NULL;
	enum outcome outcome;
	json_auto_t *message = json_pack("{s:s, s:o, s:o}", "@type", "PushVerification",
		"pushSubscriptionId", jmap_id_json(JMAP_PUSH_SUBSCRIPTION, to->id),
		"verificationCode", jmap_text(to->row.code));
	TRY(post(op, notifier, round, to, message, &outcome));
	if (outcome != OUTCOME_RETRY) {
		ids[at] = ids[count - 1];
		round->unverified.len -= sizeof(*ids);
	}
	return NULL;
}

/* Sends one message for each account, so that each stays below the size that every push service
 * accepts. */
static struct error *send_changes(struct op *op, struct notifier *notifier,
	struct notify_round *round, const struct jmap_user *user, struct subscription *to,
	json_t *current)
{
	json_auto_t *before = json_loadb(to->sent.states.ptr, to->sent.states.len, 0, NULL);
	json_auto_t *types = json_loadb(to->row.types.ptr, to->row.types.len, 0, NULL);
	json_auto_t *states = json_deep_copy(current);
	TRY(push_keep_delivery_states(op, user, before, states));
	json_auto_t *changed = push_changed_states(before, states, types);
	const char *account;
	json_t *of_account;
	if (json_equal(before, states))
		return NULL;
	json_object_foreach (changed, account, of_account) {
		enum outcome outcome;
		json_auto_t *part = json_pack("{s:O}", account, of_account);
		json_auto_t *message = push_state_change(part);
		TRY(post(op, notifier, round, to, message, &outcome));
		if (outcome != OUTCOME_SENT)
			return NULL;
	}
	return subscription_save_sent(op, notifier->engine, to, push_json_text(&op->arena, states));
}

struct error *notifier_run(struct op *op, struct notifier *notifier, struct notify_round *round)
{
	struct subscription *all;
	size_t count;
	const struct jmap_service *service = notifier->service;
	struct jmap_user user = {.who = {round->user, service->store, service->accounts}};
	json_auto_t *states = NULL;
	metric_add(&rounds, 1);
	TRY(notifier_subscriptions(op, notifier, round->user, &all, &count));
	for (size_t i = 0; i < count && !notifier->is_stopping; i++) {
		if (!all[i].row.is_verified) {
			TRY(send_code(op, notifier, round, &all[i]));
			continue;
		}
		if (!states) {
			TRY(account_address(op, service->accounts, round->user, &user.address));
			TRY(push_read_all_states(op, service, &user, &states));
		}
		TRY(send_changes(op, notifier, round, &user, &all[i], states));
	}
	return NULL;
}
