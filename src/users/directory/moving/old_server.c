/* Declares and checks the move settings, prepares logins to the old server, and limits how many
 * logins run at once. */

#include "users/directory/moving/old_server.h"

#include <stdatomic.h>

#include "base/ca_file.h"
#include "base/clock.h"
#include "base/secret_file.h"
#include "base/sync.h"
#include "base/text_file.h"
#include "users/directory/account.h"

#define CA_FILE_MAX MIB(1)
#define LOGIN_TIMEOUT_MS 20000
#define MASTER_TIMEOUT_MS 120000
/* Logins to the old server may take half of the fewest threads that lanes.login has by default. */
#define LOGINS_AT_ONCE 8
/* The old server counts as stalled if all slots are taken and no login has begun for this long.
 * Dovecot delays its reply to a wrong password for a shorter time. */
#define STALL_NS (3 * NS_PER_S)
#define TURN_POLL_NS (10 * NS_PER_MS)

struct old_server_config old_server;

static const char *const user_names[] = {"address", "local_part", NULL};
static const char *const url_settings[] = {[REMOTE_IMAP] = "move.imap",
	[REMOTE_POP3] = "move.pop3",
	[REMOTE_SIEVE] = "move.managesieve"};

/* clang-format off */
const struct setting old_server_settings[] = {
	{"move.imap", SETTING_TEXT, &old_server.urls[REMOTE_IMAP], .default_value = "",
		.help = "IMAP service of the server that users are moving from: imaps://HOST[:PORT], or imap:// for STARTTLS. Empty: there is no old server."},
	{"move.pop3", SETTING_TEXT, &old_server.urls[REMOTE_POP3], .default_value = "",
		.help = "Its POP3 service: pop3s://HOST[:PORT], or pop3:// for STLS. none: nobody uses POP3 there. If it is empty, a move counts the missing UIDLs as a difference."},
	{"move.managesieve", SETTING_TEXT, &old_server.urls[REMOTE_SIEVE], .default_value = "",
		.help = "Its ManageSieve service: sieve://HOST[:PORT], with STARTTLS. none: there are no scripts to copy. If it is empty, a move counts the missing scripts as a difference."},
	{"move.ca_file", SETTING_FILE, &old_server.ca_file, .default_value = "",
		.help = "CA certificates for verifying these services. Empty uses the system's."},
	{"move.master_user", SETTING_TEXT, &old_server.master_user, .default_value = "",
		.help = "User of the old server who may log in for every other user. Moves read the mail as this user."},
	{"move.master_password_file", SETTING_SECRET_FILE, &old_server.master_password_file, .default_value = "",
		.help = "File whose first line is the password of move.master_user."},
	{"move.user_names", SETTING_CHOICE, &old_server.user_names, .default_value = "address", .choices = user_names,
		.help = "Whether users log in to the old server with their address or its local part."},
	{"move.store_passwords", SETTING_BOOL, &old_server.stores_passwords, .default_value = "no", .reloadable = true,
		.help = "Store a hash of a user's own password when the old server accepts it, even if the user has none here. A hash that is here is always kept current."},
	{"move.follow_interval", SETTING_DURATION, &old_server.follow_ms, .default_value = "15 min", .max = 86400000,
		.help = "How often mail that still reaches the old server is fetched for moved users. 0 s: only on command."},
	{},
};
/* clang-format on */

struct error *old_server_ca(struct op *op, struct slice *ret_pem)
{
	*ret_pem = SLICE_NONE;
	if (!old_server.ca_file)
		return NULL;
	TRY(text_file_read(op, ca_file_current(old_server.ca_file), CA_FILE_MAX, ret_pem));
	return ret_pem->len ? NULL : op_fail(op, ERR_INVALID, "%s is empty", old_server.ca_file);
}

/* The TLS context is cached, because loading the system's CAs takes too long to repeat for each
 * login. */
static struct error *get_trust(struct op *op, SSL_CTX **ret_trust)
{
	/* Earlier TLS contexts are never freed, because logins borrow them. */
	static struct trust {
		struct trust *older;
		const char *version;
		SSL_CTX *context;
	} * newest;
	static struct mutex lock = MUTEX_INIT;

	AUTO_LOCK(&lock);
	struct trust fresh = {newest, ca_file_current(old_server.ca_file)};
	if (!newest || newest->version != fresh.version) {
		struct slice pem;
		TRY(old_server_ca(op, &pem));
		TRY(remote_trust_new(op, pem, &fresh.context));
		newest = HEAP_NEW(struct trust);
		*newest = fresh;
	}
	*ret_trust = newest->context;
	return NULL;
}

static bool find_address(enum remote_protocol protocol, struct remote_address *ret_address)
{
	const char *url = old_server.urls[protocol];
	return url && remote_url_parse(slice_from_cstr(url), ret_address) &&
	       ret_address->protocol == protocol;
}

static struct error *check_settings(struct op *op, const char **ret_setting)
{
	static const char *const forms[] = {[REMOTE_IMAP] = "imaps:// or imap://",
		[REMOTE_POP3] = "pop3s:// or pop3://",
		[REMOTE_SIEVE] = "sieve://"};
	struct remote_address address;
	const char *password;
	SSL_CTX *trust;
	for (enum remote_protocol one = REMOTE_IMAP; one < REMOTE_PROTOCOLS; one++) {
		*ret_setting = url_settings[one];
		if ((one == REMOTE_IMAP ? old_server_is_set() : old_server_has(one)) &&
			!find_address(one, &address))
			return op_fail(
				op, ERR_INVALID, "it must be %s and HOST[:PORT]", forms[one]);
	}
	if (!old_server_is_set())
		return NULL;
	*ret_setting = "move.imap";
	if (!sending_is_enabled)
		return op_fail(
			op, ERR_INVALID, "relaying to the old server requires outbound.enabled");
	*ret_setting = "move.master_password_file";
	if (!old_server.master_user != !old_server.master_password_file)
		return op_fail(op, ERR_INVALID, "it must be given together with move.master_user");
	if (old_server.master_user)
		TRY(secret_file_read(op, old_server.master_password_file, &password));
	*ret_setting = "move.ca_file";
	return get_trust(op, &trust);
}

struct error *old_server_check(struct op *op, const char **ret_setting)
{
	struct error *err = check_settings(op, ret_setting);
	return err ? op_fail(op, ERR_INVALID, "%s: %s", *ret_setting, error_chain(&op->arena, err))
		   : NULL;
}

struct slice old_server_name_of(struct slice address)
{
	return old_server.user_names == OLD_NAMES_LOCAL_PART
		       ? slice_range(address, 0, slice_find_char(address, '@'))
		       : address;
}

struct error *old_server_locate(
	struct op *op, enum remote_protocol protocol, struct remote_login *login)
{
	if (!find_address(protocol, &login->address))
		return op_fail(op, ERR_UNAVAILABLE, "%s is not set", url_settings[protocol]);
	login->timeout_ms = LOGIN_TIMEOUT_MS;
	return get_trust(op, &login->trust);
}

struct error *old_server_as_master(struct op *op, enum remote_protocol protocol,
	struct slice address, struct remote_login *ret_login)
{
	const char *password;
	if (!old_server.master_user)
		return op_fail(op, ERR_INVALID, "move.master_user is not set");
	TRY(secret_file_read(op, old_server.master_password_file, &password));
	*ret_login = (struct remote_login){.user = slice_from_cstr(old_server.master_user),
		.password = slice_from_cstr(password),
		.act_as = old_server_name_of(address)};
	TRY(old_server_locate(op, protocol, ret_login));
	ret_login->timeout_ms = MASTER_TIMEOUT_MS;
	return NULL;
}

/* ---- Users' logins ---- */

static atomic_uint logins_under_way;
static _Atomic uint64_t last_begun_ns;
static atomic_bool has_failed;

void old_server_note_login(const struct error *err)
{
	has_failed = err && err->kind == ERR_UNAVAILABLE;
}

struct error *old_server_begin_login(struct op *op)
{
	uint64_t began_ns = clock_monotonic_ns();
	for (;;) {
		unsigned count = logins_under_way;
		if (count < LOGINS_AT_ONCE) {
			last_begun_ns = clock_monotonic_ns();
			if (atomic_compare_exchange_strong(&logins_under_way, &count, count + 1))
				return NULL;
			continue;
		}
		bool has_stalled = clock_monotonic_ns() > last_begun_ns + STALL_NS;
		if (has_stalled || has_failed || clock_monotonic_ns() > began_ns + 2 * STALL_NS)
			return op_fail(op, ERR_UNAVAILABLE, "too many logins are waiting for it");
		clock_sleep_ns(TURN_POLL_NS);
	}
}

void old_server_end_login(void)
{
	logins_under_way--;
}
