#pragma once

/* The settings of the old server, which users are moving away from, and logins to that server. Any
 * thread. */

#include "base/setting.h"
#include "wire/remote/remote.h"

enum old_user_names { OLD_NAMES_ADDRESS, OLD_NAMES_LOCAL_PART };

struct old_server_config {
	const char *urls[REMOTE_PROTOCOLS]; /* NULL: not set; "none": no such service there */
	const char *ca_file;
	const char *master_user, *master_password_file;
	int user_names; /* enum old_user_names */
	bool stores_passwords;
	uint64_t follow_ms;
};

extern struct old_server_config old_server;
extern const struct setting old_server_settings[];

static inline bool old_server_is_set(void)
{
	return old_server.urls[REMOTE_IMAP] != NULL;
}

static inline bool old_server_has(enum remote_protocol protocol)
{
	return old_server.urls[protocol] && strcmp(old_server.urls[protocol], "none") != 0;
}

/* Checks the settings and the files that they name. *ret_setting names the setting at fault. */
MUST_CHECK struct error *old_server_check(struct op *op, const char **ret_setting);

/* Returns the login name on the old server of the user with this normalised address. */
struct slice old_server_name_of(struct slice address);

/* Returns the CA certificates for the old server, or an empty slice if the system's CAs apply. */
MUST_CHECK struct error *old_server_ca(struct op *op, struct slice *ret_pem);

/* Sets the address, trust and timeout of a login. ERR_UNAVAILABLE: the service is not set. */
MUST_CHECK struct error *old_server_locate(
	struct op *op, enum remote_protocol protocol, struct remote_login *login);

/* Like old_server_locate(), and also sets the credentials with which the master user acts for this
 * address. */
MUST_CHECK struct error *old_server_as_master(struct op *op, enum remote_protocol protocol,
	struct slice address, struct remote_login *ret_login);

/* Limits the threads that wait for the old server, so that users who live here can log in while the
 * old server hangs. The call waits for a free slot only while other logins make progress. After
 * success, call old_server_end_login(). */
MUST_CHECK struct error *old_server_begin_login(struct op *op);
void old_server_end_login(void);

/* Records a login's result. After ERR_UNAVAILABLE, other logins do not wait for a free slot. */
void old_server_note_login(const struct error *err);
