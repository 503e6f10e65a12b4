/* Linagora's WebSocket tickets, with which Twake Mail logs in. A ticket appears in a URL, so it is
 * valid only for a minute, from the same IP address, and while the password or token that obtained
 * it is valid. It is signed instead of stored, so every node accepts it. */

#include <openssl/crypto.h>

#include "base/clock.h"
#include "base/digest.h"
#include "format/text/base64url.h"
#include "front/jmap/http/exchange.h"
#include "front/jmap/push/pusher.h"
#include "users/auth/token.h"
#include "users/directory/account.h"

#define LIFETIME_US (60 * US_PER_S)

/* A ticket consists of the MAC, these claims, and the credential's name. */
struct claims {
	struct account_id account;
	struct uuid credential;
	uint64_t valid_until_us, login_expires_us;
};

static struct error *sign(
	struct op *op, const struct exchange *exchange, struct slice content, struct slice *ret_mac)
{
	struct buf text = buf_in(&op->arena);
	buf_slice(&text, slice_from_cstr(exchange->peer.text));
	buf_append(&text, content);
	return jmap_pusher_sign_ticket(
		op, exchange->server->service->pusher, buf_as_slice(&text), ret_mac);
}

struct error *exchange_issue_ticket(struct op *op, struct exchange *exchange)
{
	const struct jmap_user *user = &exchange->user;
	const struct claims claims = {user->who.account, user->credential,
		clock_realtime_us() + LIFETIME_US, exchange->login_expires_us};
	struct buf content = buf_in(&op->arena), ticket = buf_in(&op->arena);
	struct slice mac;
	buf_append(&content, slice_of(&claims, sizeof(claims)));
	buf_append(&content, user->credential_name);
	TRY(sign(op, exchange, buf_as_slice(&content), &mac));
	buf_append(&ticket, mac);
	buf_append(&ticket, buf_as_slice(&content));
	exchange_reply(
		exchange, (struct jmap_reply){MHD_HTTP_OK,
				  json_pack("{s:s}", "value",
					  base64url_encode(&op->arena, buf_as_slice(&ticket)))});
	return NULL;
}

struct error *exchange_verify_ticket(struct op *op, struct exchange *exchange,
	struct auth_identity *ret_identity, bool *ret_is_valid)
{
	struct accounts *accounts = exchange->server->service->accounts;
	const uint64_t now_us = clock_realtime_us();
	struct slice ticket, mac;
	struct claims claims;
	*ret_is_valid = false;
	if (!base64url_decode(&op->arena, exchange->credentials.secret, &ticket) ||
		ticket.len < SHA256_SIZE + sizeof(claims))
		return NULL;
	const struct slice content = slice_from(ticket, SHA256_SIZE);
	TRY(sign(op, exchange, content, &mac));
	LOAD(&claims, content, 0);
	if (CRYPTO_memcmp(mac.ptr, ticket.ptr, SHA256_SIZE) != 0 ||
		now_us >= claims.valid_until_us ||
		(claims.login_expires_us && now_us >= claims.login_expires_us))
		return NULL;
	*ret_identity = (struct auth_identity){.account = claims.account,
		.credential = claims.credential,
		.credential_name = slice_from(content, sizeof(claims)),
		.expires_us = claims.login_expires_us};
	TRY(credential_is_current(
		op, accounts, exchange->server->auth, ret_identity, ret_is_valid));
	return *ret_is_valid ? account_address(op, accounts, claims.account, &ret_identity->address)
			     : NULL;
}
