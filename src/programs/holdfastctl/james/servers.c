/* Converts James's listeners, with their TLS and their SMTP hooks. */

#include <arpa/inet.h>
#include <unistd.h>

#include "base/host.h"
#include "net/networks.h"
#include "programs/holdfastctl/james/convert.h"

/* Listener options that are not converted, because they tune the JVM or Holdfast has its own
 * limits. */
#define TUNING                                                                                    \
	"jmxName connectBacklog connectionTimeout highWriteBufferWaterMark "                      \
	"lowWriteBufferWaterMark connectionBacklog ioWorkerCount bossWorkerCount "                \
	"maxExecutorCount useEpoll "                                                              \
	"gracefulShutdown connectiontimeout timeout inMemorySizeLimit concurrentRequests "        \
	"maxQueueSize ignoreIDLEUponProcessing idleTimeInterval idleTimeIntervalUnit enableIdle " \
	"compress maxLineLength addressBracketsEnforcement heloEhloEnforcement"
#define BUILT_IN_HOOKS                                                            \
	"CoreCmdHandlerLoader ValidRcptHandler DSNEhloHook DSNMailParameterHook " \
	"DSNRcptParameterHook DSNMessageHook SupressDuplicateRcptHandler "        \
	"AuthRequiredToRelayRcptHook SenderAuthIdentifyVerificationHook"

/* James resolves file://NAME from its working directory. */
static const char *path_of(struct draft *d, const char *url)
{
	if (!url || strncmp(url, "file://", 7) != 0)
		return NULL;
	const char *path =
		url[7] == '/' ? url + 7 : draft_text(d, "%s/%s", d->james_folder, url + 7);
	return access(path, R_OK) == 0 ? path : NULL;
}

static const char *shell_word(struct draft *d, const char *text)
{
	struct buf out = buf_in(&d->op->arena);
	for (const char *c = text; *c; c++)
		buf_append(&out, *c == '\'' ? SLICE("'\"'\"'") : slice_of(c, 1));
	return draft_text(d, "'%s'", arena_cstr(&d->op->arena, buf_as_slice(&out)));
}

/* Adds findings that explain how to convert a Java keystore. The commands start with keytool, which
 * reads every type of keystore, even one whose cipher OpenSSL has dropped. */
static void explain_keystore(struct draft *d, struct element *tls)
{
	const char *path = path_of(d, take(d, tls, "keystore", NULL));
	draft_note(d, FINDING_UNTRANSLATED, tls,
		"a Java keystore is not read; the next steps have the commands for it");
	draft_note(d, FINDING_NEXT, &(struct element){"holdfast.conf"},
		"turn the keystore into PEM files, and give its secret for each password: `cd %s "
		"&& "
		"keytool -importkeystore -srckeystore %s -destkeystore james.p12 -deststoretype "
		"PKCS12 "
		"&& openssl pkcs12 -in james.p12 -nokeys -out certificate.pem "
		"&& openssl pkcs12 -in james.p12 -nocerts -noenc -out key.pem && rm james.p12`",
		shell_word(d, d->folder), path ? shell_word(d, path) : "PATH-OF-THE-KEYSTORE");
}

static void convert_certificate(struct draft *d, struct element *tls)
{
	const char *key = path_of(d, take(d, tls, "privateKey", NULL));
	const char *certificate = path_of(d, take(d, tls, "certificates", NULL));
	if (element_child(tls, "keystore")) {
		explain_keystore(d, tls);
	} else if (!key || !certificate || element_child(tls, "secret")) {
		draft_note(d, FINDING_UNTRANSLATED, tls,
			"the PEM files cannot be read here, or the key has a password; set "
			"tls.certificate and tls.key");
	} else {
		draft_set(d, tls, "tls.certificate", certificate);
		draft_set(d, tls, "tls.key", key);
	}
}

static void convert_hooks(struct draft *d, struct element *chain)
{
	take_all(chain, "@enableJmx");
	EACH_CHILD(handler, chain, "handler")
	{
		const char *class = james_class(take(d, handler, "@class", ""));
		if (is_one_of(class, BUILT_IN_HOOKS) ||
			(strcmp(class, "DKIMHook") == 0 && convert_dkim_hook(d, handler)))
			continue;
		mark_used(handler);
		draft_set(d, handler, "outbound.hold", "yes");
		draft_note(d, FINDING_UNTRANSLATED, handler,
			"the hook %s is not translated, and may refuse mail, so outbound.hold is "
			"set%s",
			class, equivalent_hint(d, class));
	}
}

/* Does verifyIdentity have one of these values? "true" is the older name of "strict". */
static bool verifies_identity(struct draft *d, struct element *server, const char *values)
{
	char *value = draft_text(d, "%s", take(d, server, "verifyIdentity", "disabled"));
	for (char *c = value; *c; c++)
		*c = ascii_lower(*c);
	if (!is_one_of(value, "true strict relaxed false disabled"))
		draft_note(d, FINDING_UNTRANSLATED, server,
			"the value of verifyIdentity is not known");
	return is_one_of(value, values);
}

/* Reports the checks that this listener of James does not make on other servers' mail, but Holdfast
 * does. */
static void note_absent_checks(struct draft *d, struct element *server)
{
	bool checks_recipients = false;
	EACH_CHILD(handler, element_child(server, "handlerchain"), "handler")
	{
		checks_recipients |=
			!strcmp(james_class(take(d, handler, "@class", "")), "ValidRcptHandler");
	}
	if (!checks_recipients)
		draft_note(d, FINDING_UNTRANSLATED, server,
			"without ValidRcptHandler, James's pipeline also gets mail for local "
			"addresses "
			"that have no user, which is refused here; make each address that a "
			"matcher names "
			"an alias, or keep all such mail with `holdfastctl alias set '*@DOMAIN' "
			"USER`");

	if (verifies_identity(d, server, "relaxed"))
		draft_note(d, FINDING_DIFFERS, server,
			"with a relaxed verifyIdentity, James lets other servers send as a local "
			"address; here they must be trusted or pass SPF or DKIM "
			"(mailauth.local_sender)");
	if (verifies_identity(d, server, "false disabled"))
		draft_note(d, FINDING_DIFFERS, server,
			"without verifyIdentity, James lets any client send as a local address; "
			"here it "
			"must be trusted or pass SPF or DKIM (mailauth.local_sender)");
}

/* Converts authorizedAddresses to outbound.networks, but only if all listeners have the same list,
 * because that setting applies to all of smtp.listen. */
static void convert_networks(struct draft *d, struct element *root)
{
	const char *common = NULL;
	bool is_sound = true;
	EACH_CHILD(server, root, "smtpserver")
	{
		if (!server->is_reached)
			continue;
		const char *list = james_networks(d, take(d, server, "authorizedAddresses", ""));
		const char *problem = !list ? "has an item that is no network"
				      : networks_check_trusted(d->op, slice_from_cstr(list))
					      ? "makes an open relay"
				      : common && strcmp(common, list) != 0
					      ? "differs between the listeners"
					      : NULL;
		if (problem)
			draft_note(d, FINDING_UNTRANSLATED, server,
				"authorizedAddresses %s, so outbound.networks is empty", problem);
		is_sound &= !problem;
		common = list;
	}
	if (is_sound && common && *common)
		draft_set(d, root, "outbound.networks", common);
}

static void convert_size(struct draft *d, struct element *server)
{
	const char *text = take(d, server, "maxmessagesize", "0");
	const size_t digits = strspn(text, "0123456789");
	const char *unit = text + digits + strspn(text + digits, " ");
	const unsigned shift = is_one_of(unit, "M m") ? 10 : is_one_of(unit, "G g") ? 20 : 0;
	uint32_t number;
	if (!slice_parse_u32(slice_of(text, digits), &number) ||
		(*unit && !is_one_of(unit, "K k M m G g")))
		number = 1;
	const uint64_t kib = (uint64_t)number << shift;
	if (!kib)
		draft_note(d, FINDING_DIFFERS, &(struct element){server->file},
			"James has no size limit; smtp.max_message is 50 MiB by default");
	else if (kib < 64 || kib > 2 << 20)
		draft_note(d, FINDING_UNTRANSLATED, server,
			"maxmessagesize is not between 64K and 2G");
	else
		draft_set(d, server, "smtp.max_message",
			draft_text(d, "%llu KiB", (unsigned long long)kib));
}

static bool is_socket_address(struct draft *d, const char *text)
{
	struct host_port parts;
	struct in_addr address;
	return host_port_parse(slice_from_cstr(text), &parts) && parts.port &&
	       !parts.has_brackets &&
	       inet_pton(AF_INET, draft_text(d, SLICE_FMT, SLICE_ARG(parts.host)), &address) == 1;
}

/* Returns the listen setting for an SMTP listener, chosen by its port and its TLS. In James one
 * listener may both receive mail and take logins, but in Holdfast it does only one. */
static const char *smtp_setting(
	struct draft *d, struct element *server, const char *address, bool is_tls, bool has_login)
{
	const bool is_submission = is_tls || strcmp(strrchr(address, ':'), ":587") == 0;
	if (is_submission)
		draft_note(d, FINDING_DIFFERS, server,
			"%s is for submission, so it requires a login, also from "
			"authorizedAddresses",
			address);
	else if (has_login)
		draft_note(d, FINDING_UNTRANSLATED, server,
			"%s receives mail and takes no logins; users need submission.listen",
			address);
	return is_tls          ? "submission.listen_tls"
	       : is_submission ? "submission.listen"
			       : "smtp.listen";
}

static bool offers_login(struct draft *d, struct element *server)
{
	const char *announce = take(d, element_child(server, "auth"), "announce", NULL);
	const char *required = take(d, server, "authRequired", "false");
	return announce ? strcasecmp(announce, "never") != 0 : strcasecmp(required, "false") != 0;
}

static void convert_server(struct draft *d, struct element *server, const char *protocol)
{
	const size_t unreadable = d->unreadable;
	const bool is_smtp = strcmp(protocol, "smtp") == 0, is_lmtp = strcmp(protocol, "lmtp") == 0;
	struct element *tls = element_child(server, "tls"), *auth = element_child(server, "auth");
	if (!take_flag(d, server, "@enabled", true)) {
		mark_used(server);
		return;
	}
	const bool is_tls = take_flag(d, tls, "@socketTLS", false);
	const bool has_tls = take_flag(d, tls, "@startTLS", false) || is_tls;
	const char *addresses = take(d, server, "bind", "");
	/* A listener whose restriction cannot be converted is left out, because it would admit more
	 * clients than in James. */
	const char *problem =
		element_child(tls, "clientAuth") ? "see tls.client_ports for clientAuth"
		: take_flag(d, server, "proxyRequired", false) ? "see net.proxies for proxyRequired"
		: !take_flag(d, auth, "plainAuthEnabled", true) && !is_smtp
			? "it takes no passwords; use a login rule"
		: is_lmtp && is_tls                          ? "LMTP has no implicit TLS here"
		: d->unreadable != unreadable || !*addresses ? "its address or its TLS is not known"
							     : NULL;
	if (problem) {
		draft_note(
			d, FINDING_UNTRANSLATED, server, "this listener is left out: %s", problem);
		mark_used(server);
		return;
	}
	const bool has_login = is_smtp && offers_login(d, server);
	bool receives = false;
	for (const char *address; (address = next_word(d, &addresses, ",;"));) {
		if (!is_socket_address(d, address)) {
			draft_note(d, FINDING_UNTRANSLATED, server, "bind %s is not IPV4:PORT",
				address);
			continue;
		}
		const char *setting =
			is_smtp ? smtp_setting(d, server, address, is_tls, has_login)
				: draft_text(d, "%s.listen%s", protocol, is_tls ? "_tls" : "");
		receives |= strcmp(setting, "smtp.listen") == 0;
		draft_append(d, setting, address);
	}
	if (has_tls)
		convert_certificate(d, tls);
	if (!is_lmtp && !take_flag(d, auth, "requireSSL", has_tls) && (has_login || !is_smtp))
		draft_note(d, FINDING_DIFFERS, server, "logins require TLS, except on loopback");
	if (is_smtp && (has_login || !receives) && verifies_identity(d, server, "false disabled"))
		draft_note(d, FINDING_DIFFERS, server,
			"users may send only as themselves, as with verifyIdentity");
	if (receives)
		note_absent_checks(d, server);
	if (strcmp(protocol, "imap") == 0 && !element_child(server, "literalSizeLimit"))
		draft_note(d, FINDING_DIFFERS, &(struct element){server->file},
			"James has no size limit; imap.max_message is 50 MiB by default");
	if (is_smtp || is_lmtp)
		convert_size(d, server);
	if (is_smtp && element_child(server, "smtpGreeting"))
		draft_note(d, FINDING_DIFFERS, &(struct element){server->file},
			"the greeting is fixed");
	struct element *hello = element_child(server, "helloName");
	if (!take_flag(d, hello, "@autodetect", true))
		draft_set(d, hello, "server.name", take(d, server, "helloName", NULL));
	for (const char *names = "connectionLimit connectionLimitPerIP", *name;
		(name = next_word(d, &names, " "));)
		if (strcmp(take(d, server, name, "0"), "0") != 0)
			draft_note(d, FINDING_UNTRANSLATED, server, "%s: see the settings of net",
				name);
	convert_hooks(d, element_child(server, "handlerchain"));
	take_all(tls, "keystore keystoreType secret provider algorithm privateKey certificates");
	report_as_not_copied(d, server, TUNING);
	take_all(server, "helloName smtpGreeting verifyIdentity plainAuthDisallowed");
	server->is_reached = receives;
	if (!receives)
		take_all(server, "authorizedAddresses");
	if (is_smtp && !take_flag(d, auth, "plainAuthEnabled", true) && (has_login || !receives)) {
		d->refuses_smtp_passwords = true;
		draft_note(d, FINDING_DIFFERS, server,
			"passwords are off, so a login rule refuses them on all submission "
			"listeners");
	}
}

void convert_servers(struct draft *d, struct element *root, const char *protocol)
{
	const char *name = draft_text(d, "%sserver", protocol);
	EACH_CHILD(server, root, name)
	{
		server->is_used = true;
		convert_server(d, server, protocol);
	}
	if (root && strcmp(protocol, "smtp") == 0)
		convert_networks(d, root);
}
