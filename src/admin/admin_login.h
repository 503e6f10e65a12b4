#pragma once

/* Logs a user in to one of the web pages. Every request carries the password, so that no node has
 * to keep a session. With TOTP, a request also carries the header Holdfast-Code, with either a code
 * or a pass; the response to a right code has the pass in the same header. A response with
 * "required" in that header asks for a code. */

#include "storage/schema/user_link.h"
#include "users/auth/admin_token.h"
#include "users/auth/backend.h"
#include "admin/admin_private.h"
#include "users/auth/server_rights.h"

#define ADMIN_CODE_HEADER "Holdfast-Code"

/* Asks the login rules about a caller who has authenticated. */
MUST_CHECK struct error *admin_login_is_allowed(
	struct admin_request *request, const struct auth_identity *identity, bool *ret_is);

/* Logs a user in on a self-service listener. */
MUST_CHECK struct error *admin_log_in(
	struct admin_request *request, struct auth_identity *ret_identity);

/* Sets the caller if the request has the credentials of a user in admin.users, who must have TOTP.
 */
MUST_CHECK struct error *admin_log_in_administrator(struct admin_request *request);

/* ERR_DENIED if the user is in admin.users and the caller has only one domain. The caller could
 * otherwise replace the password and the TOTP key, and so get the whole server. */
MUST_CHECK struct error *admin_may_change_user(struct admin_request *request, struct slice name);
/* Like admin_may_change_user(), for reading the user's mail, which may have links and codes that
 * give the user's rights. */
MUST_CHECK struct error *admin_may_read_mail_of(struct admin_request *request, struct slice name);

/* Checks whether the user is in admin.users, or is an administrator of a tenant. */
MUST_CHECK struct error *admin_has_console_right(
	struct admin_request *request, const struct user_info *user, bool *ret_has);

/* Returns a bit for each right that the user has over other users' mail. */
MUST_CHECK struct error *admin_find_rights(
	struct admin_request *request, const struct user_info *user, uint8_t *ret_rights);

/* ERR_NOT_FOUND: the token's tenant is gone. */
MUST_CHECK struct error *admin_caller_of_token(struct admin_request *request,
	struct admin_token_info info, struct admin_caller *ret_caller);

/* Checks whether the creator of this invitation could still change the invited user. */
MUST_CHECK struct error *admin_maker_may_change_user(struct admin_request *request,
	const struct user_link *link, struct slice address, bool *ret_may);

/* ERR_DENIED if others could read what the client sends. */
MUST_CHECK struct error *admin_require_privacy(struct admin_request *request);
