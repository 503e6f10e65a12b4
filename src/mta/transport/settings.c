/* The outbound.* settings that belong to the SMTP client. */

#include "mta/transport/settings.h"

#include "mta/transport/transport.h"

struct transport_config transport_config;

const char *const route_tls_names[] = {
	"auto", "none", "opportunistic", "starttls", "implicit", NULL};
const char *const route_family_names[] = {"any", "ipv4", "ipv6", NULL};
const char *const route_protocol_names[] = {"smtp", "lmtp", NULL};

/* clang-format off */
const struct setting transport_settings[] = {
	{"outbound.relay", SETTING_LIST, &transport_config.relay, .default_value = "",
		.help = "Relays (smarthosts) for outbound mail as HOST:PORT, separated by commas and tried in order. Empty delivers to each domain's MX hosts."},
	{"outbound.relay_tls", SETTING_CHOICE, &transport_config.relay_tls, .default_value = "auto", .choices = route_tls_names,
		.help = "TLS towards the relays. starttls and implicit verify the certificate. auto is starttls with a relay user, and otherwise opportunistic."},
	{"outbound.relay_user", SETTING_TEXT, &transport_config.relay_user, .default_value = "",
		.help = "User name for AUTH at the relays."},
	{"outbound.relay_password_file", SETTING_SECRET_FILE, &transport_config.relay_password_file, .default_value = "",
		.help = "File whose first line is the relay user's password, or the OAuth client secret."},
	{"outbound.relay_oauth_url", SETTING_TEXT, &transport_config.relay_oauth_url, .default_value = "",
		.help = "OAuth token endpoint. If set, the relay user logs in with XOAUTH2 and a token from the client credentials grant."},
	{"outbound.relay_oauth_client_id", SETTING_TEXT, &transport_config.relay_oauth_client_id, .default_value = "",
		.help = "Client id for outbound.relay_oauth_url."},
	{"outbound.relay_oauth_scope", SETTING_WORDS, &transport_config.relay_oauth_scope, .default_value = "",
		.help = "Scopes to request from outbound.relay_oauth_url, separated by spaces."},
	{"outbound.relay_insecure_auth", SETTING_BOOL, &transport_config.relay_insecure_auth, .default_value = "no",
		.help = "Allow sending the relay password without a verified TLS certificate."},
	{"outbound.relay_bounce_domain", SETTING_TEXT, &transport_config.relay_bounce_domain, .default_value = "",
		.help = "For relays that refuse the empty sender: bounces and automatic replies are sent as MAILER-DAEMON in this domain."},
	{"outbound.routes_file", SETTING_FILE, &transport_config.routes_file, .default_value = "",
		.help = "YAML file with routes by sender or recipient domain."},
	{"outbound.source_address", SETTING_LIST, &transport_config.source_address, .default_value = "",
		.help = "Local addresses for outbound SMTP: one IPv4 address, one IPv6 address, or both separated by a comma. Only their families are used. Empty lets the system choose."},
	{"outbound.address_family", SETTING_CHOICE, &transport_config.address_family, .default_value = "any", .choices = route_family_names,
		.help = "IP versions for outbound SMTP."},
	{"outbound.ca_file", SETTING_CERTIFICATE_FILE, &transport_config.ca_file, .default_value = "",
		.help = "CA certificates for verifying relays, their OAuth token endpoints, MX hosts and MTA-STS policy hosts. Empty uses the system's."},
	{"outbound.dane", SETTING_BOOL, &transport_config.uses_dane, .default_value = "yes",
		.help = "Enforce the TLSA records of MX hosts (RFC 7672)."},
	{"outbound.mta_sts", SETTING_BOOL, &transport_config.uses_sts, .default_value = "yes",
		.help = "Enforce the MTA-STS policies of recipient domains (RFC 8461)."},
	{"outbound.mta_sts_allow_private", SETTING_BOOL, &transport_config.sts_allows_private, .default_value = "no",
		.help = "Allow fetching MTA-STS policies from loopback, private and link-local addresses."},
	{"outbound.mta_sts_port", SETTING_NUMBER, &transport_config.sts_port, .default_value = "443", .min = 1, .max = 65535,
		.help = "Port of MTA-STS policy hosts. Change it only for tests."},
	{"outbound.mx_port", SETTING_NUMBER, &transport_config.mx_port, .default_value = "25", .min = 1, .max = 65535,
		.help = "Port of MX hosts. Change it only for tests."},
	{"outbound.connect_timeout", SETTING_DURATION, &transport_config.connect_timeout_ms, .default_value = "30 s", .min = 10, .max = 600000,
		.help = "Timeout for connecting to one address, and for fetching an MTA-STS policy."},
	{"outbound.command_timeout", SETTING_DURATION, &transport_config.command_timeout_ms, .default_value = "5 min", .min = 10, .max = 3600000,
		.help = "Timeout for the greeting, the TLS handshake, each reply and each 64 KiB of data."},
	{"outbound.data_timeout", SETTING_DURATION, &transport_config.data_timeout_ms, .default_value = "10 min", .min = 10, .max = 3600000,
		.help = "Timeout for the reply to the end of the data. A short one causes duplicates."},
	{"outbound.idle_timeout", SETTING_DURATION, &transport_config.idle_timeout_ms, .default_value = "5 s", .max = 300000,
		.help = "How long an idle connection is kept for further mail. 0 s disables reuse."},
	{},
};

const struct setting old_route_settings[] = {
	{"move.mail_host", SETTING_LIST, &transport_config.old_host, .default_value = "",
		.help = "Where the old server takes mail for its users: HOST:PORT, or several separated by commas. Required with move.imap."},
	{"move.mail_protocol", SETTING_CHOICE, &transport_config.old_protocol, .default_value = "smtp", .choices = route_protocol_names,
		.help = "Protocol of move.mail_host."},
	{"move.mail_tls", SETTING_CHOICE, &transport_config.old_tls, .default_value = "opportunistic", .choices = route_tls_names,
		.help = "TLS towards move.mail_host. starttls and implicit verify the certificate against outbound.ca_file."},
	{},
};
/* clang-format on */
