#include "front/smtp/smtp_private.h"
#include "net/networks.h"

struct smtp_addresses smtp_addresses;

static const char *const bare_lf_names[] = {"reject", "trusted", "accept", NULL};

/* clang-format off */
const struct setting smtp_settings[] = {
	{"smtp.listen", SETTING_LIST, &smtp_addresses.smtp, "", 0, 0, NULL, false,
		"Addresses for inbound SMTP, separated by commas, such as 0.0.0.0:25."},
	{"submission.listen", SETTING_LIST, &smtp_addresses.submission, "", 0, 0, NULL, false,
		"Addresses for submission with STARTTLS, such as 0.0.0.0:587."},
	{"submission.listen_tls", SETTING_LIST, &smtp_addresses.submission_tls, "", 0, 0, NULL, false,
		"Addresses for submission with implicit TLS, such as 0.0.0.0:465."},
	{"submission.always_check_header", SETTING_BOOL, &smtp_config.always_checks_header, "no", 0, 0, NULL, true,
		"Check From, remove Bcc and add missing fields on the submission port even if outbound.enabled is off, as JMAP does.", .level_default[2] = "yes"},
	{"lmtp.listen", SETTING_LIST, &smtp_addresses.lmtp, "", 0, 0, NULL, false,
		"Addresses for LMTP, such as 127.0.0.1:24 or unix:/var/spool/postfix/holdfast/lmtp. LMTP has no authentication, so any client that can connect may deliver."},
	{"smtp.max_recipients", SETTING_NUMBER, &smtp_config.max_recipients, "1000", 1, 100000, NULL, true,
		"Maximum recipients per message. Further recipients get a temporary failure."},
	{"smtp.max_line", SETTING_BYTES, &smtp_config.max_line, "24 KiB", 1000, SMTP_LINE_MAX, NULL, true,
		"Maximum length of a command line. An OAuth token of 16 KiB needs 22 KiB."},
	{"smtp.max_message", SETTING_BYTES, &smtp_config.max_message_bytes, "50 MiB", 65536, 2147483648, NULL, true,
		"Maximum message size."},
	{"smtp.memory_budget", SETTING_BYTES, &smtp_config.memory_budget, "1 GiB", 0, 1099511627776, NULL, true,
		"Memory for messages over 256 KiB while they are received or sent, half for each direction. Beyond it, senders wait or get a temporary failure. 0 means no limit."},
	{"smtp.max_header_fields", SETTING_NUMBER, &smtp_config.max_header_fields, "1000", 10, 1000000, NULL, true,
		"Maximum number of header fields."},
	{"smtp.max_header", SETTING_BYTES, &smtp_config.max_header_bytes, "1 MiB", 1024, 67108864, NULL, true,
		"Maximum header size."},
	{"smtp.max_hops", SETTING_NUMBER, &smtp_config.max_hops, "100", 5, 10000, NULL, true,
		"Maximum number of Received fields. A message with more is rejected as a mail loop."},
	{"smtp.max_errors", SETTING_NUMBER, &smtp_config.max_errors, "20", 1, 100000, NULL, true,
		"Maximum rejected commands before a connection is closed."},
	{"smtp.idle_timeout", SETTING_DURATION, &smtp_config.idle_timeout_ms, "5 min", 100, 3600000, NULL, true,
		"Idle timeout."},
	{"smtp.bare_lf", SETTING_CHOICE, &smtp_config.bare_lf, "trusted", 0, 0, bare_lf_names, true,
		"Whose messages may contain a bare CR or LF, which is then repaired: nobody's, those of users and outbound.networks, or everybody's. Only CRLF . CRLF ever ends a message.", .level_default[2] = "accept"},
	{"outbound.networks", SETTING_LIST, &smtp_config.networks, "", 0, 0, NULL, true,
		"Networks whose clients may send mail to other domains through smtp.listen without logging in, such as 192.0.2.0/24. Their mail is signed, and skips the MX checks."},
	{"submission.max_hold", SETTING_DURATION, &smtp_config.max_hold_ms, "30 d", 1000, 31536000000, NULL, true,
		"Longest delay that a user may request with FUTURERELEASE."},
};
const size_t smtp_setting_count = ARRAY_SIZE(smtp_settings);
/* clang-format on */

struct error *smtp_check_settings(struct op *op, const char **ret_setting)
{
	*ret_setting = "outbound.networks";
	return networks_check(op, slice_from_cstr(smtp_config.networks));
}
