/* The settings of SMTP, submission and LMTP. */

#include "front/smtp/smtp_private.h"
#include "net/networks.h"

struct smtp_addresses smtp_addresses;

static const char *const bare_lf_names[] = {"reject", "trusted", "accept", NULL};

/* clang-format off */
const struct setting smtp_settings[] = {
	{"smtp.listen", SETTING_LIST, &smtp_addresses.smtp, .default_value = "",
		.help = "Addresses for inbound SMTP, separated by commas, such as 0.0.0.0:25."},
	{"submission.listen", SETTING_LIST, &smtp_addresses.submission, .default_value = "",
		.help = "Addresses for submission with STARTTLS, such as 0.0.0.0:587."},
	{"submission.listen_tls", SETTING_LIST, &smtp_addresses.submission_tls, .default_value = "",
		.help = "Addresses for submission with implicit TLS, such as 0.0.0.0:465."},
	{"submission.hide_client", SETTING_BOOL, &smtp_config.hides_client, .default_value = "yes", .reloadable = true,
		.help = "Leave the IP address and the machine name of a user who has logged in out of the Received field, also with JMAP. The mail log still has the address."},
	{"lmtp.listen", SETTING_LIST, &smtp_addresses.lmtp, .default_value = "",
		.help = "Addresses for LMTP, such as 127.0.0.1:24 or unix:/var/spool/postfix/holdfast/lmtp. LMTP has no authentication, so any client that can connect may deliver."},
	{"smtp.max_recipients", SETTING_NUMBER, &smtp_config.max_recipients, .default_value = "1000", .min = 1, .max = 100000, .reloadable = true,
		.help = "Maximum recipients per message. Further recipients get a temporary failure."},
	{"smtp.max_line", SETTING_BYTES, &smtp_config.max_line, .default_value = "24 KiB", .min = 1000, .max = SMTP_LINE_MAX, .reloadable = true,
		.help = "Maximum length of a command line. An OAuth token of 16 KiB needs 22 KiB."},
	{"smtp.max_message", SETTING_BYTES, &smtp_config.max_message_bytes, .default_value = "50 MiB", .min = 65536, .max = 2147483648, .reloadable = true,
		.help = "Maximum message size. An attachment counts with about a third more than its own size."},
	{"smtp.memory_budget", SETTING_BYTES, &smtp_config.memory_budget, .default_value = "1 GiB", .max = 1099511627776, .reloadable = true,
		.help = "Memory for messages over 256 KiB while they are received or sent, half for each direction. Beyond it, senders wait or get a temporary failure. 0 means no limit."},
	{"smtp.max_header_fields", SETTING_NUMBER, &smtp_config.max_header_fields, .default_value = "1000", .min = 10, .max = 1000000, .reloadable = true,
		.help = "Maximum number of header fields."},
	{"smtp.max_header", SETTING_BYTES, &smtp_config.max_header_bytes, .default_value = "1 MiB", .min = 1024, .max = 67108864, .reloadable = true,
		.help = "Maximum header size."},
	{"smtp.max_hops", SETTING_NUMBER, &smtp_config.max_hops, .default_value = "100", .min = 5, .max = 10000, .reloadable = true,
		.help = "Maximum number of Received fields. A message with more is rejected as a mail loop."},
	{"smtp.max_errors", SETTING_NUMBER, &smtp_config.max_errors, .default_value = "20", .min = 1, .max = 100000, .reloadable = true,
		.help = "Maximum rejected commands before a connection is closed."},
	{"smtp.idle_timeout", SETTING_DURATION, &smtp_config.idle_timeout_ms, .default_value = "5 min", .min = 100, .max = 3600000, .reloadable = true,
		.help = "Idle timeout."},
	{"smtp.bare_lf", SETTING_CHOICE, &smtp_config.bare_lf, .default_value = "accept", .choices = bare_lf_names, .reloadable = true,
		.help = "Whose messages may contain a bare CR or LF, which is then repaired: nobody's, those of users and outbound.networks, or everybody's. Only CRLF . CRLF ever ends a message."},
	{"outbound.networks", SETTING_LIST, &smtp_config.networks, .default_value = "", .reloadable = true,
		.help = "Networks whose clients may send mail to other domains through smtp.listen without logging in, such as 192.0.2.0/24. Their mail is signed, and skips the MX checks. Never list a spam gateway or a backup MX here, or forged mail from strangers is signed too; use smtp.gateways."},
	{"smtp.gateways", SETTING_LIST, &smtp_config.gateways, .default_value = "", .reloadable = true,
		.help = "Addresses or networks of the spam gateways and backup MX hosts that pass on mail from outside. Their mail is not trusted, and is checked against the client that their Received fields name."},
	{"submission.max_hold", SETTING_DURATION, &smtp_config.max_hold_ms, .default_value = "30 d", .min = 1000, .max = 31536000000, .reloadable = true,
		.help = "Longest delay that a user may request with FUTURERELEASE."},
	{},
};
/* clang-format on */

struct error *smtp_check_settings(struct op *op, const char **ret_setting)
{
	const struct slice networks = slice_from_cstr(smtp_config.networks);
	const struct slice gateways = slice_from_cstr(smtp_config.gateways);
	*ret_setting = "outbound.networks";
	TRY(networks_check_trusted(op, networks));
	*ret_setting = "smtp.gateways";
	TRY(networks_check_trusted(op, gateways));
	const struct slice shared = networks_find_overlap(gateways, networks);
	if (shared.len)
		return op_fail(op, ERR_INVALID,
			SLICE_FMT " overlaps outbound.networks, whose mail is trusted and signed; "
				  "take it out of there",
			SLICE_ARG(shared));
	return NULL;
}
