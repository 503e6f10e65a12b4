#include "base/config/removed.h"

#include "base/setting.h"

struct removed_setting {
	const char *name;
	const char *value; /* the only accepted value: yes, no or a number */
	const char *advice;
};

/* The advice for compatibility_level must never be to delete the line. Release 0.9.0 reads a file
 * without it as level 1, and then erases all but one day of the vault. */
/* clang-format off */
static const struct removed_setting removed_settings[] = {
	{"compatibility_level", "8",
		"Every server has the defaults of level 8. Check what they change for this site (see the release notes), then set it to 8 and keep the line."},
	{"accounts.disable_stops_mail", "yes",
		"Disabling a user always holds their queued mail and suspends their outside forwards. Where such mail must go on, forward it to an alias for the outside address, and set it to yes."},
	{"accounts.guard_take_over", "yes",
		"Add --take-over where `holdfastctl tenant add` must take a domain that is in use, and set it to yes."},
	{"admin.token_allows_hash", "no",
		"A line of admin.token_file that starts with # is always a comment. Replace a token that starts with #, and set it to no."},
	{"backup.stop_on_copy", "yes",
		"A renamed or adopted store makes no backups to the original's destination. Run `holdfastctl store take-over` after such a change, and set it to yes."},
	{"consistency.rejoin_requires_repair", "yes",
		"Repair Cassandra before `holdfastctl dc rejoin` or add --force to it, and set it to yes."},
	{"imap.risk_skipped_messages", "no",
		"A FETCH during an outage always ends the session, so that the client fetches the message later. Set it to no."},
	{"jmap.upload_status", "200",
		"A successful upload always gets status 200. Check that your own JMAP clients accept that, and set it to 200."},
	{"net.count_logins_per_address", "no",
		"Limit the sessions that have logged in with session.connections_per_account, and set it to no."},
	{"net.require_web_ports", "no",
		"The server always serves mail if another program has an HTTP port. Monitor `holdfastctl health`, which reports the port, and set it to no."},
	{"oidc.separate_admin_tokens", "yes",
		"Give oidc.role_claim an oidc.admin_audience or oidc.admin_scope that mail tokens lack, and set it to yes."},
	{"outbound.limit_backscatter", "yes",
		"The server never sends reports to forged senders, or success reports to unauthenticated clients. Let a client that needs success reports log in, and set it to yes."},
	{"postgresql.hold_after_recovery", "yes",
		"Queued mail is always put on hold after a point-in-time recovery. Plan to release it with `holdfastctl queue release`, and set it to yes."},
	{"queue.confine_user_priority", "yes",
		"A user's MT-PRIORITY orders only the mail of that user or tenant. Use a rule for a priority over all mail, and set it to yes."},
	{"queue.report_remote_delays", "no",
		"Health does not report mail that waits only for the recipient's server. Use `holdfastctl queue list` to see that mail, and set it to no."},
	{"rules.drop_lists", "yes",
		"The drop lists always apply. Remove the entries that must not block mail, and set it to yes."},
	{"rules.local_ends_at_tenant", "yes",
		"For mail from a login or a trusted network, recipient_local is false in another tenant. Check the rules that test it, and set it to yes."},
	{"submission.always_check_header", "yes",
		"The submission port always checks From and removes Bcc. Give each user the addresses that they send from, and set it to yes."},
	{"tls.ca_replaces_system", "yes",
		"A client with a CA file trusts only that file. Add the public authorities that it needs to the file, and set it to yes."},
};
/* clang-format on */

const struct removed_setting *removed_setting_find(struct slice name)
{
	for (size_t i = 0; i < ARRAY_SIZE(removed_settings); i++)
		if (slice_equal(name, slice_from_cstr(removed_settings[i].name)))
			return &removed_settings[i];
	return NULL;
}

/* The value is parsed, because "on" and "True" also mean yes. */
static bool is_accepted(struct op *op, const struct removed_setting *removed, struct slice text)
{
	const struct slice accepted = slice_from_cstr(removed->value);
	uint64_t number;
	if (slice_parse_u64(accepted, &number)) {
		const struct setting row = {
			removed->name, SETTING_NUMBER, &number, .min = number, .max = number};
		return !setting_store(op, &row, text);
	}

	bool is_on;
	const struct setting row = {removed->name, SETTING_BOOL, &is_on};
	return !setting_store(op, &row, text) && is_on == slice_equal(accepted, SLICE("yes"));
}

struct error *removed_setting_check(
	struct op *op, const struct removed_setting *removed, const struct config_value *value)
{
	if (!value->is_list && is_accepted(op, removed, value->text))
		return NULL;
	return op_fail(op, ERR_INVALID, "%s is no longer a setting, and can only be %s. %s",
		removed->name, removed->value, removed->advice);
}
