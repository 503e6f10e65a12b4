/* Answers the login check of the calendar service's proxy with the id of the user's account. */

#include "format/text/encoding.h"
#include "front/jmap/http/exchange.h"
#include "users/directory/tenants/tenants.h"

struct error *exchange_admit_to_calendars(struct op *op, struct exchange *exchange)
{
	struct arena *arena = &exchange->arena;
	const struct jmap_user *user = &exchange->user;
	struct domain_info domain;
	if (exchange->credentials.kind != CREDENTIALS_BASIC) {
		exchange_refuse(exchange, MHD_HTTP_FORBIDDEN, "calendars require a password");
		return NULL;
	}
	/* A tenant's users are refused, because the calendar service has one staff list for all its
	 * users. The domain is read from the store, because the cache of tenants could be stale. */
	TRY(domain_get(
		op, exchange->server->service->accounts, domain_of_name(user->address), &domain));
	if (domain.tenant.len) {
		exchange_refuse(exchange, MHD_HTTP_FORBIDDEN, "tenants have no calendars");
		return NULL;
	}

	/* SOGo uses this header's password to submit invitations, but only if the header's user
	 * name is the one that it knows, which is the account id. */
	const char *account = uuid_text(arena, user->who.account.uuid);
	struct buf login = buf_in(arena), header = buf_in(arena);
	buf_printf(&login, "%s:", account);
	buf_append(&login, exchange->credentials.secret);
	buf_append(&header, SLICE("Basic "));
	base64_encode(&header, buf_as_slice(&login));
	exchange_add_header(exchange, "Holdfast-Account", account);
	exchange_add_header(
		exchange, "Holdfast-Authorization", arena_cstr(arena, buf_as_slice(&header)));
	exchange_reply(exchange, (struct jmap_reply){MHD_HTTP_OK, json_object()});
	return NULL;
}
