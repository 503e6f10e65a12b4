#include "programs/runtime/listeners.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/secret_file.h"
#include "net/unix_socket.h"
#include "programs/runtime/app_settings.h"

static struct {
	const char *imap, *imap_tls;
} addresses;

static const char *socket_mode, *socket_group;

/* clang-format off */
const struct setting listener_settings[] = {
	{"imap.listen", SETTING_LIST, &addresses.imap, .default_value = "",
		.help = "Addresses for IMAP with STARTTLS, separated by commas, such as 0.0.0.0:143."},
	{"imap.listen_tls", SETTING_LIST, &addresses.imap_tls, .default_value = "",
		.help = "Addresses for IMAP with implicit TLS, such as 0.0.0.0:993."},
	{"lmtp.socket_mode", SETTING_TEXT, &socket_mode, .default_value = "0660",
		.help = "Permissions of the Unix sockets in lmtp.listen, in octal. A client needs write permission."},
	{"lmtp.socket_group", SETTING_TEXT, &socket_group, .default_value = "",
		.help = "Group of the Unix sockets in lmtp.listen, such as postfix. Empty uses the group of the server's user."},
	{},
};
/* clang-format on */

static const char *const settings[] = {"smtp.listen", "submission.listen", "submission.listen_tls",
	"lmtp.listen", "imap.listen", "imap.listen_tls", "pop3.listen", "pop3.listen_tls",
	"managesieve.listen", "managesieve.listen_tls", "jmap.listen", "jmap.listen_tls",
	"acme.listen", "admin.listen", "admin.listen_tls", "admin.self_service_listen",
	"admin.self_service_listen_tls"};

/* A worker ignores the mail listeners, so that all nodes can share one file. */
static const char *addresses_of(const struct config *config, const char *setting)
{
	bool is_admin = slice_starts_with(slice_from_cstr(setting), SLICE("admin."));
	return app_config.role != ROLE_WORKER || is_admin ? config_value(config, setting) : "";
}

const char *listeners_describe(struct arena *arena, const struct config *config)
{
	const char *all = "";
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
		if (*addresses_of(config, settings[i]))
			all = arena_printf(arena, "%s%s%s %s", all, *all ? ", " : "", settings[i],
				addresses_of(config, settings[i]));
	return all;
}

struct error *listeners_resolve(struct op *op, const struct config *config,
	struct listen_endpoint **ret_all, size_t *ret_count)
{
	struct buf all = buf_in(&op->arena);
	*ret_count = 0;
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
		struct endpoint *endpoints;
		size_t count;
		struct error *err = endpoints_resolve(
			op, addresses_of(config, settings[i]), &endpoints, &count);
		if (err)
			return config_fault(op, config, settings[i], err->message);
		for (size_t k = 0; k < count; k++) {
			const struct listen_endpoint one = {settings[i], endpoints[k]};
			buf_append(&all, slice_of(&one, sizeof(one)));
		}
	}
	*ret_all = (struct listen_endpoint *)(void *)all.ptr;
	*ret_count = all.len / sizeof(**ret_all);
	return NULL;
}

static struct error *check_endpoints(struct op *op, const struct config *config)
{
	struct listen_endpoint *all;
	size_t count;
	TRY(listeners_resolve(op, config, &all, &count));
	for (size_t i = 0; i < count; i++) {
		if (all[i].endpoint.path && strcmp(all[i].setting, "lmtp.listen") != 0)
			return config_fault(
				op, config, all[i].setting, "only lmtp.listen takes a Unix socket");
		for (size_t k = 0; k < i; k++)
			if (endpoints_collide(&all[k].endpoint, &all[i].endpoint))
				return config_fault(op, config, all[i].setting,
					arena_printf(&op->arena,
						"%s is already used by %s (%s); give each listener "
						"its own address",
						all[i].endpoint.text, all[k].setting,
						all[k].endpoint.text));
	}
	return NULL;
}

/* Parses lmtp.socket_mode. The owner's read and write bits are required, which catches the 432 that
 * a YAML library writes back for an unquoted 0660. */
static struct error *read_mode(struct op *op, mode_t *ret_mode)
{
	const char *text = socket_mode ? socket_mode : "";
	const char *digits = text + (strncmp(text, "0o", 2) == 0 ? 2 : 0);
	char *end;
	unsigned long mode = strtoul(digits, &end, 8);
	if (*end || mode < 0600 || mode > 0777)
		return op_fail(op, ERR_INVALID,
			"\"%s\" is not an octal mode from 0600 to 0777; write it in quotes, such "
			"as "
			"\"0660\"",
			text);
	*ret_mode = (mode_t)mode;
	return NULL;
}

/* Call this before other threads start, because getpwnam() and getgrnam() are not thread-safe. */
static struct error *read_unix_access(
	struct op *op, struct unix_access *ret_access, const char **ret_setting)
{
	const struct passwd *user =
		getuid() == 0 && app_config.user ? getpwnam(app_config.user) : NULL;
	*ret_access = (struct unix_access){
		.owner = user ? user->pw_uid : (uid_t)-1, .group = user ? user->pw_gid : (gid_t)-1};
	*ret_setting = "lmtp.socket_mode";
	TRY(read_mode(op, &ret_access->mode));
	*ret_setting = "lmtp.socket_group";
	if (!socket_group)
		return NULL;
	const struct group *group = getgrnam(socket_group);
	if (!group)
		return op_fail(op, ERR_INVALID, "the group \"%s\" does not exist", socket_group);
	ret_access->group = group->gr_gid;
	return NULL;
}

struct error *listeners_check(struct op *op, const struct config *config)
{
	struct unix_access access;
	const char *setting;
	TRY(check_endpoints(op, config));
	struct error *err = read_unix_access(op, &access, &setting);
	if (err)
		return config_fault(op, config, setting, err->message);
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
		if (slice_ends_with(slice_from_cstr(settings[i]), SLICE("_tls")) &&
			*addresses_of(config, settings[i]) &&
			!*config_value(config, "tls.certificate"))
			return config_fault(
				op, config, settings[i], "requires tls.certificate and tls.key");
	}
	err = net_check_proxies(op, config_value(config, "net.web_servers"));
	if (err)
		return config_fault(op, config, "net.web_servers", err->message);
	const char *secret, *secret_file = config_value(config, "net.web_server_secret_file");
	err = *secret_file ? secret_file_read(op, secret_file, &secret) : NULL;
	if (err)
		return config_fault(op, config, "net.web_server_secret_file", err->message);
	err = net_check_proxies(op, config_value(config, "net.proxies"));
	return err ? config_fault(op, config, "net.proxies", err->message) : NULL;
}

struct error *listeners_bind(struct op *op, struct net *net, struct fronts *fronts)
{
	const struct {
		const struct protocol *protocol;
		const char *addresses;
		bool implicit_tls;
		void *context;
	} listeners[] = {
		{&smtp_protocol, smtp_addresses.smtp, false, &fronts->smtp},
		{&submission_protocol, smtp_addresses.submission, false, &fronts->smtp},
		{&submission_protocol, smtp_addresses.submission_tls, true, &fronts->smtp},
		{&lmtp_protocol, smtp_addresses.lmtp, false, &fronts->smtp},
		{&imap_protocol, addresses.imap, false, &fronts->imap},
		{&imap_protocol, addresses.imap_tls, true, &fronts->imap},
		{&pop3_protocol, pop3_addresses.pop3, false, &fronts->pop3},
		{&pop3_protocol, pop3_addresses.pop3_tls, true, &fronts->pop3},
		{&managesieve_protocol, managesieve_config.listen, false, &fronts->managesieve},
		{&managesieve_protocol, managesieve_config.listen_tls, true, &fronts->managesieve},
	};
	struct unix_access access;
	const char *setting;
	if (app_config.role == ROLE_WORKER)
		return NULL;
	TRY(read_unix_access(op, &access, &setting));
	net_set_unix_access(net, &access);
	for (size_t i = 0; i < ARRAY_SIZE(listeners); i++) {
		const struct protocol *protocol = listeners[i].protocol;
		net_set_for_logins(net, protocol != &smtp_protocol && protocol != &lmtp_protocol);
		TRY(session_listen(op, net, protocol, listeners[i].addresses,
			listeners[i].implicit_tls, listeners[i].context));
	}
	net_set_for_logins(net, false);
	return NULL;
}
