/* The settings of inbound sender authentication. */

#include "mta/mailauth/crypto.h"
#include "mta/mailauth/inbound.h"
#include "mta/mailauth/keys.h"

struct mailauth_config mailauth_config;
bool dkim_new_domains_get_key;
uint64_t dkim_new_domain_bits;

/* In the order of enum inbound_action. */
static const char *const actions[] = {"accept", "junk", "reject", NULL};

/* clang-format off */
const struct setting mailauth_settings[] = {
	{"smtp.mx_checks", SETTING_BOOL, &mailauth_config.mx_checks, "no", 0, 0, NULL, true,
		"Verify SPF, DKIM, DMARC and ARC for mail from unauthenticated SMTP clients, add Authentication-Results, and apply the mailauth settings.", .level_default[2] = "yes"},
	{"mailauth.dmarc_reject", SETTING_CHOICE, &mailauth_config.dmarc_reject, "reject", 0, 0, actions, true,
		"Action for mail that fails DMARC when its domain's policy is reject."},
	{"mailauth.dmarc_quarantine", SETTING_CHOICE, &mailauth_config.dmarc_quarantine, "junk", 0, 0, actions, true,
		"Action for mail that fails DMARC when its domain's policy is quarantine."},
	{"mailauth.spf_fail", SETTING_CHOICE, &mailauth_config.spf_fail, "accept", 0, 0, actions, true,
		"Action for mail whose SPF result is fail and that does not pass DMARC. Forwarded mail often fails SPF."},
	{"mailauth.local_sender", SETTING_CHOICE, &mailauth_config.local_sender, "reject", 0, 0, actions, true,
		"Action for mail that uses a local domain in From or as the envelope sender and is not authenticated by SPF, DKIM or DMARC."},
	{"mailauth.defer_on_dns_error", SETTING_BOOL, &mailauth_config.defer_on_dns_error, "yes", 0, 0, NULL, true,
		"Reply 451 when a failed DNS lookup could change the action. With no, such mail is accepted, unless it uses a local sender domain."},
	{"mailauth.trusted_sealers", SETTING_LIST, &mailauth_config.trusted_sealers, "", 0, 0, NULL, true,
		"Domains, separated by commas, whose ARC seals may override a DMARC failure, such as those of mailing lists."},
	{"mailauth.dns_timeout", SETTING_DURATION, &mailauth_config.dns_timeout_ms, "20 s", 100, 300000, NULL, true,
		"Maximum total time for the DNS lookups of one message."},
	{"mailauth.max_signatures", SETTING_NUMBER, &mailauth_config.max_signatures, "10", 1, 50, NULL, true,
		"Maximum number of DKIM signatures verified per message. Signatures of the From domain come first."},
	{"dkim.key_for_new_domains", SETTING_BOOL, &dkim_new_domains_get_key, "no", 0, 0, NULL, true,
		"Generate a DKIM key for a domain that is added with holdfastctl, the console or the API.", .level_default[2] = "yes"},
	{"tests.dkim_bits", SETTING_NUMBER, &dkim_new_domain_bits, "2048", DKIM_RSA_BITS_MIN, DKIM_RSA_BITS_MAX, NULL, true,
		"For tests: the size of a new domain's key."},
};
const size_t mailauth_setting_count = ARRAY_SIZE(mailauth_settings);
/* clang-format on */
