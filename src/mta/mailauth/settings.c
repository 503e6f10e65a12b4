/* The settings of inbound sender authentication. */

#include "mta/mailauth/crypto.h"
#include "mta/mailauth/inbound.h"
#include "mta/mailauth/keys.h"

struct mailauth_config mailauth_config;
bool dkim_new_domains_get_key;
uint64_t dkim_new_domain_bits;

/* The names are in the order of enum inbound_action. */
static const char *const actions[] = {"accept", "junk", "reject", NULL};

/* clang-format off */
const struct setting mailauth_settings[] = {
	{"smtp.mx_checks", SETTING_BOOL, &mailauth_config.mx_checks, .default_value = "yes", .reloadable = true,
		.help = "Verify SPF, DKIM, DMARC and ARC for mail from unauthenticated SMTP clients, add Authentication-Results, and apply the mailauth settings."},
	{"mailauth.dmarc_reject", SETTING_CHOICE, &mailauth_config.dmarc_reject, .default_value = "reject", .choices = actions, .reloadable = true,
		.help = "Action for mail that fails DMARC when its domain's policy is reject."},
	{"mailauth.dmarc_quarantine", SETTING_CHOICE, &mailauth_config.dmarc_quarantine, .default_value = "junk", .choices = actions, .reloadable = true,
		.help = "Action for mail that fails DMARC when its domain's policy is quarantine."},
	{"mailauth.spf_fail", SETTING_CHOICE, &mailauth_config.spf_fail, .default_value = "accept", .choices = actions, .reloadable = true,
		.help = "Action for mail whose SPF result is fail and that does not pass DMARC. Forwarded mail often fails SPF."},
	{"mailauth.local_sender", SETTING_CHOICE, &mailauth_config.local_sender, .default_value = "reject", .choices = actions, .reloadable = true,
		.help = "Action for mail that uses a local domain in From or as the envelope sender and is not authenticated by SPF, DKIM or DMARC."},
	{"mailauth.defer_on_dns_error", SETTING_BOOL, &mailauth_config.defer_on_dns_error, .default_value = "yes", .reloadable = true,
		.help = "Reply 451 when a failed DNS lookup could change the action. With no, such mail is accepted, unless it uses a local sender domain."},
	{"mailauth.trusted_sealers", SETTING_LIST, &mailauth_config.trusted_sealers, .default_value = "", .reloadable = true,
		.help = "Domains, separated by commas, whose ARC seals may override a DMARC failure, such as those of mailing lists."},
	{"mailauth.dns_timeout", SETTING_DURATION, &mailauth_config.dns_timeout_ms, .default_value = "20 s", .min = 100, .max = 300000, .reloadable = true,
		.help = "Maximum total time for the DNS lookups of one message."},
	{"mailauth.max_signatures", SETTING_NUMBER, &mailauth_config.max_signatures, .default_value = "10", .min = 1, .max = 50, .reloadable = true,
		.help = "Maximum number of DKIM signatures verified per message. Signatures of the From domain come first."},
	{"dkim.key_for_new_domains", SETTING_BOOL, &dkim_new_domains_get_key, .default_value = "yes", .reloadable = true,
		.help = "Generate a DKIM key for a domain that is added with holdfastctl, the console or the API."},
	{"dkim.sign_subdomains_and_lists", SETTING_BOOL, &mailauth_config.signs_subdomains_and_lists, .default_value = "yes", .reloadable = true,
		.help = "Sign mail from outbound.networks with the key of the nearest hosted domain above its From domain. If there is none, mail with a List-Id is signed for its envelope sender."},
	{"tests.dkim_bits", SETTING_NUMBER, &dkim_new_domain_bits, .default_value = "2048", .min = DKIM_RSA_BITS_MIN, .max = DKIM_RSA_BITS_MAX, .reloadable = true,
		.help = "For tests: the size of a new domain's key."},
	{},
};
/* clang-format on */
