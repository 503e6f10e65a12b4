/* Implements format/client_setup.h. A normalised host name needs no escaping. */

#include "format/client_setup.h"

#include "base/buf.h"
#include "base/uuid.h"
#include "format/text/base64url.h"
#include "format/text/charset.h"

#define XML_DECLARATION "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
#define AUTODISCOVER_SCHEMAS "http://schemas.microsoft.com/exchange/autodiscover/"
#define LOGIN_MAX 320

size_t client_setup_names(struct arena *arena, const struct client_setup *setup,
	struct slice domain, struct slice ret_names[static CLIENT_NAMES_MAX])
{
	const char *const labels[CLIENT_NAMES_MAX] = {setup->host.len ? "autoconfig" : NULL,
		setup->host.len ? "autodiscover" : NULL, setup->sts_id ? "mta-sts" : NULL};
	size_t count = 0;
	for (size_t i = 0; i < CLIENT_NAMES_MAX && setup->ports[CLIENT_JMAP_TLS]; i++)
		if (labels[i])
			ret_names[count++] =
				slice_printf(arena, "%s." SLICE_FMT, labels[i], SLICE_ARG(domain));
	return count;
}

/* The client fills in placeholders such as %EMAILDOMAIN%. The provider's id is the host name,
 * because Thunderbird for Android refuses a placeholder there. */
const char *client_setup_autoconfig(struct arena *arena, const struct client_setup *setup)
{
	/* In the order of preference. */
	static const struct {
		const char *element, *type, *socket;
	} services[] = {[CLIENT_IMAP_TLS] = {"incomingServer", "imap", "SSL"},
		[CLIENT_IMAP] = {"incomingServer", "imap", "STARTTLS"},
		[CLIENT_POP3_TLS] = {"incomingServer", "pop3", "SSL"},
		[CLIENT_POP3] = {"incomingServer", "pop3", "STARTTLS"},
		[CLIENT_SUBMISSION_TLS] = {"outgoingServer", "smtp", "SSL"},
		[CLIENT_SUBMISSION] = {"outgoingServer", "smtp", "STARTTLS"}};
	struct buf out = buf_in(arena);
	buf_printf(&out,
		XML_DECLARATION "<clientConfig version=\"1.1\">\n"
				"  <emailProvider id=\"" SLICE_FMT "\">\n"
				"    <domain>%%EMAILDOMAIN%%</domain>\n"
				"    <displayName>%%EMAILDOMAIN%%</displayName>\n",
		SLICE_ARG(setup->host));
	for (size_t i = 0; i < ARRAY_SIZE(services); i++)
		if (setup->ports[i])
			buf_printf(&out,
				"    <%s type=\"%s\">\n"
				"      <hostname>" SLICE_FMT "</hostname>\n"
				"      <port>%u</port>\n"
				"      <socketType>%s</socketType>\n"
				"      <authentication>password-cleartext</authentication>\n"
				"      <username>%%EMAILADDRESS%%</username>\n"
				"    </%s>\n",
				services[i].element, services[i].type, SLICE_ARG(setup->host),
				setup->ports[i], services[i].socket, services[i].element);
	buf_append(&out, SLICE("  </emailProvider>\n</clientConfig>\n"));
	return arena_cstr(arena, buf_as_slice(&out));
}

/* In the enum, each service with TLS is followed by the same one with STARTTLS. */
static unsigned best_port(const struct client_setup *setup, enum client_service with_tls)
{
	return setup->ports[with_tls] ? setup->ports[with_tls] : setup->ports[with_tls + 1];
}

static void put_apple_server(struct buf *out, const struct client_setup *setup, const char *side,
	enum client_service with_tls)
{
	buf_printf(out,
		"    <key>%sMailServerHostName</key><string>" SLICE_FMT "</string>\n"
		"    <key>%sMailServerPortNumber</key><integer>%u</integer>\n"
		"    <key>%sMailServerUseSSL</key><true/>\n"
		"    <key>%sMailServerAuthentication</key><string>EmailAuthPassword</string>\n",
		side, SLICE_ARG(setup->host), side, best_port(setup, with_tls), side, side);
}

static void put_apple_text(struct buf *out, const char *key, struct slice text)
{
	buf_printf(out, "    <key>%s</key><string>", key);
	for (size_t i = 0; i < text.len; i++)
		buf_printf(out, strchr("&<>", AT(text, i)) ? "&#%d;" : "%c", AT(text, i));
	buf_append(out, SLICE("</string>\n"));
}

static void put_apple_payload(struct arena *arena, struct buf *out, struct slice host,
	const char *type, const struct client_login *login)
{
	char id[UUID_TEXT_LENGTH + 1];
	const struct uuid random = uuid_v7();
	uuid_format(&random, id);
	buf_printf(out,
		"    <key>PayloadType</key><string>%s</string>\n"
		"    <key>PayloadVersion</key><integer>1</integer>\n"
		"    <key>PayloadUUID</key><string>%s</string>\n"
		"    <key>PayloadDisplayName</key><string>Mail on " SLICE_FMT "</string>\n",
		type, id, SLICE_ARG(host));
	/* A profile replaces any installed one with the same identifier, so the identifier includes
	 * the host and the address. */
	struct buf identifier = buf_in(arena);
	buf_printf(&identifier, SLICE_FMT ".%s", SLICE_ARG(host), type);
	if (login)
		buf_printf(&identifier, "." SLICE_FMT, SLICE_ARG(login->address));
	put_apple_text(out, "PayloadIdentifier", buf_as_slice(&identifier));
}

/* `protocol` is the prefix of the payload's keys. */
static void put_apple_dav(struct arena *arena, struct buf *out, const struct client_setup *setup,
	const char *protocol, const char *type, const struct client_login *login)
{
	buf_append(out, SLICE("  </dict><dict>\n"));
	put_apple_payload(arena, out, setup->host, type, login);
	put_apple_text(out, arena_printf(arena, "%sHostName", protocol), setup->host);
	buf_printf(out,
		"    <key>%sPort</key><integer>443</integer>\n"
		"    <key>%sUseSSL</key><true/>\n",
		protocol, protocol);
	put_apple_text(out, arena_printf(arena, "%sAccountDescription", protocol), login->address);
	put_apple_text(out, arena_printf(arena, "%sUsername", protocol), login->address);
	put_apple_text(out, arena_printf(arena, "%sPassword", protocol), login->password);
}

static bool is_login_text(struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		if ((unsigned char)AT(text, i) < ' ')
			return false;
	return text.len && text.len <= LOGIN_MAX && utf8_is_valid(text);
}

bool client_login_parse(struct arena *arena, struct slice text, struct client_login *ret_login)
{
	ret_login->has_calendars = slice_ends_with(text, SLICE(CLIENT_LOGIN_CALENDARS));
	if (ret_login->has_calendars)
		text.len -= strlen(CLIENT_LOGIN_CALENDARS);
	size_t dot = slice_find_char(text, '.');
	if (dot >= text.len)
		return false;
	ret_login->password = slice_range(text, 0, dot);
	return base64url_decode(arena, slice_from(text, dot + 1), &ret_login->address) &&
	       is_login_text(ret_login->address) && is_login_text(ret_login->password);
}

const char *client_setup_apple_profile(
	struct arena *arena, const struct client_setup *setup, const struct client_login *login)
{
	struct buf out = buf_in(arena);
	buf_append(&out, SLICE(XML_DECLARATION "<plist version=\"1.0\"><dict>\n"));
	put_apple_payload(arena, &out, setup->host, "Configuration", login);
	buf_append(&out, SLICE("  <key>PayloadContent</key><array><dict>\n"));
	put_apple_payload(arena, &out, setup->host, "com.apple.mail.managed", login);
	if (login) {
		put_apple_text(&out, "EmailAddress", login->address);
		put_apple_text(&out, "EmailAccountDescription", login->address);
		put_apple_text(&out, "IncomingMailServerUsername", login->address);
		put_apple_text(&out, "OutgoingMailServerUsername", login->address);
		put_apple_text(&out, "IncomingPassword", login->password);
	}
	put_apple_server(&out, setup, "Incoming", CLIENT_IMAP_TLS);
	put_apple_server(&out, setup, "Outgoing", CLIENT_SUBMISSION_TLS);
	buf_append(&out, SLICE("    <key>EmailAccountType</key><string>EmailTypeIMAP</string>\n"
			       "    <key>OutgoingPasswordSameAsIncomingPassword</key><true/>\n"));
	if (login && login->has_calendars) {
		put_apple_dav(arena, &out, setup, "CalDAV", "com.apple.caldav.account", login);
		put_apple_dav(arena, &out, setup, "CardDAV", "com.apple.carddav.account", login);
	}
	buf_append(&out, SLICE("  </dict></array>\n</dict></plist>\n"));
	return arena_cstr(arena, buf_as_slice(&out));
}

/* Returns the text of the request's EMailAddress element, or nothing if it would need escaping in
 * XML. Clients differ in the element's case and namespace prefix. */
static struct slice requested_address(struct slice request)
{
	const struct slice tag = SLICE("EMailAddress>");
	while (request.len && !slice_starts_with_nocase(request, tag))
		request = slice_from(request, 1);
	request = slice_from(request, tag.len);
	struct slice address = slice_trim(slice_range(request, 0, slice_find_char(request, '<')));
	for (size_t i = 0; i < address.len; i++)
		if ((unsigned char)AT(address, i) < ' ' || strchr("&>", AT(address, i)))
			return SLICE_NONE;
	return address.len <= LOGIN_MAX && utf8_is_valid(address) ? address : SLICE_NONE;
}

static void put_protocol(struct buf *out, const struct client_setup *setup, const char *type,
	enum client_service with_tls, struct slice login)
{
	if (!best_port(setup, with_tls))
		return;
	buf_printf(out,
		"      <Protocol>\n"
		"        <Type>%s</Type>\n"
		"        <Server>" SLICE_FMT "</Server>\n"
		"        <Port>%u</Port>\n",
		type, SLICE_ARG(setup->host), best_port(setup, with_tls));
	/* Without LoginName, Outlook would log in with the local part alone. */
	if (login.len)
		buf_printf(out, "        <LoginName>" SLICE_FMT "</LoginName>\n", SLICE_ARG(login));
	buf_printf(out,
		"        <DomainRequired>off</DomainRequired>\n"
		"        <SPA>off</SPA>\n"
		"        <SSL>on</SSL>\n"
		"        <Encryption>%s</Encryption>\n"
		"        <AuthRequired>on</AuthRequired>\n"
		"      </Protocol>\n",
		setup->ports[with_tls] ? "SSL" : "TLS");
}

const char *client_setup_autodiscover(
	struct arena *arena, const struct client_setup *setup, struct slice request)
{
	struct buf out = buf_in(arena);
	struct slice login = requested_address(request);
	buf_append(&out, SLICE(XML_DECLARATION "<Autodiscover xmlns=\"" AUTODISCOVER_SCHEMAS
					       "responseschema/2006\">\n"
					       "  <Response xmlns=\"" AUTODISCOVER_SCHEMAS
					       "outlook/responseschema/2006a\">\n"
					       "    <Account>\n"
					       "      <AccountType>email</AccountType>\n"
					       "      <Action>settings</Action>\n"));
	put_protocol(&out, setup, "IMAP", CLIENT_IMAP_TLS, login);
	put_protocol(&out, setup, "SMTP", CLIENT_SUBMISSION_TLS, login);
	buf_append(&out, SLICE("    </Account>\n  </Response>\n</Autodiscover>\n"));
	return arena_cstr(arena, buf_as_slice(&out));
}
