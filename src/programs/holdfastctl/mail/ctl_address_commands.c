/* The commands for domains, for where an address leads, and for where a mail went. */

#include "base/text_file.h"
#include "format/text/encoding.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/users/ctl_lifecycle_print.h"

/* Sets the alias and then shows it, so that the operator sees if it leads to no recipient yet. */
static int set_alias(struct ctl *ctl)
{
	AUTO_REPLY(reply);
	int code = ctl_run_request(ctl);
	if (!code && !ctl_call(ctl, 1, NULL, &reply))
		ctl_print(ctl, reply.json);
	return code;
}

static const char *find_cut(const json_t *trace)
{
	return json_is_false(json_object_get(trace, "complete"))
		       ? "a limit has ended the search early, so steps may be missing"
		       : NULL;
}

static int set_policy(struct ctl *ctl)
{
	if (!ctl->body)
		ctl->body = json_object();
	if (ctl_has(ctl, "--send-as") || ctl_has(ctl, "--no-send-as"))
		json_object_set_new(ctl->body, "send_as", json_boolean(ctl_has(ctl, "--send-as")));
	return ctl_run_request(ctl);
}

static const struct ctl_column domain_columns[] = {{"DOMAIN", "name", CTL_TEXT},
	{"QUOTA", "quota.bytes", CTL_SIZE_LIMIT}, {"MAX MESSAGES", "quota.count", CTL_LIMIT},
	{"TENANT", "tenant", CTL_TEXT, .is_for_terminal = true},
	{"ELSEWHERE", "elsewhere", CTL_TEXT, .is_for_terminal = true}, {0}};
static const struct ctl_column source_columns[] = {{"KIND", "kind", CTL_TEXT},
	{"SOURCE", "source", CTL_TEXT}, {"PASSED", "passed", CTL_NUMBER},
	{"FAILED", "failed", CTL_NUMBER}, {"DETAIL", "detail", CTL_TEXT},
	{"REPORTERS", "reporters", CTL_TEXT, .is_for_terminal = true}, {0}};
static const struct ctl_column alias_columns[] = {
	{"ALIAS", "address", CTL_TEXT}, {"TARGETS", "targets", CTL_TEXT}, {0}};
static const struct ctl_column forward_columns[] = {
	{"USER", "address", CTL_TEXT}, {"TARGETS", "targets", CTL_TEXT}, {0}};
static const struct ctl_column pattern_columns[] = {
	{"PATTERN", "pattern", CTL_TEXT}, {"TARGET", "target", CTL_TEXT}, {0}};
static const struct ctl_column resolve_columns[] = {{"ADDRESS", "address", CTL_TEXT},
	{"RULE", "rule", CTL_TEXT}, {"RESULT", "result", CTL_TEXT}, {0}};
static const struct ctl_column event_columns[] = {{"TIME", "at_us", CTL_DATE},
	{"SENDER", "sender", CTL_TEXT}, {"RECIPIENT", "recipient", CTL_TEXT},
	{"SUBJECT", "subject", CTL_TEXT}, {"WHAT HAPPENED", "text", CTL_TEXT}, {0}};
static const struct ctl_column step_columns[] = {{"AT", "at_us", CTL_DATE},
	{"STEP", "step", CTL_TEXT}, {"OUTCOME", "outcome", CTL_TEXT},
	{"DETAIL", "detail", CTL_TEXT}, {0}};

static int add_message(struct ctl *ctl)
{
	struct buf encoded = buf_in(&ctl->op.arena);
	struct slice message;
	struct error *err = text_stream_read(&ctl->op, stdin, "standard input", KIB(512), &message);
	if (err)
		return ctl_complain(&ctl->op, err);
	base64_encode(&encoded, message);
	json_object_set_new(
		ctl->body, "content", json_stringn(encoded.len ? encoded.ptr : "", encoded.len));
	return 0;
}

/* clang-format off */
const struct ctl_command ctl_address_commands[] = {
	{"domain", "list", "", {"GET /v1/domains"},
		"Lists the domains and their default quotas.",
		"", .list = "domains", .columns = domain_columns},
	{"domain", "show", "DOMAIN", {"GET /v1/domains/{domain}"},
		"Shows one domain.",
		"example.org"},
	{"domain", "add", "DOMAIN{name} [--elsewhere{elsewhere}]", {"POST /v1/domains"},
		"Starts accepting mail for a domain. With dkim.key_for_new_domains, it also gets a DKIM key. --elsewhere marks it as hosted elsewhere.",
		"example.org", .done = "Added the domain $1. `holdfastctl domain dns $1` shows the DNS records that bring its mail here."},
	{"domain", "hosted", "DOMAIN here|elsewhere{hosted}", {"PUT /v1/domains/{domain}/hosted"},
		"Says where a domain is hosted. If elsewhere, our users' mail to it follows its MX records, and nobody sends as it.",
		"example.org here", .done = "The domain $1 is hosted $2."},
	{"domain", "remove", "DOMAIN", {"DELETE /v1/domains/{domain}"},
		"Removes a domain, and deletes its DKIM keys, lists, limits, expiry rules and tokens. "
		"Adding the domain again does not bring them back.",
		"example.org", .print = ctl_print_ended_links, .done = "Removed the domain $1."},
	{"domain", "sending-limit", "DOMAIN", {"GET /v1/domains/{domain}/sending-limit"},
		"Shows how many recipients each user of a domain may send to in a day.",
		"example.org"},
	{"domain", "sending-limit", "DOMAIN RECIPIENTS{recipients}", {"PUT /v1/domains/{domain}/sending-limit"},
		"Sets that limit. 0 uses outbound.daily_recipients.",
		"example.org 500", .done = "Set the sending limit of $1."},
	{"domain", "quota", "DOMAIN BYTES{bytes} MESSAGES{count}", {"PUT /v1/domains/{domain}/quota"},
		"Sets the default quota of each user in a domain. BYTES may have a unit. 0 uses the default of the server.",
		"example.org 5G 0", .done = "Set the default quota of $1."},
	{"domain", "reports", "DOMAIN [DAYS{days}]", {"GET /v1/domains/{domain}/reports"},
		"Sums up the DMARC and TLS reports of the last 30 days: who sends in the name of the domain, what fails, and who has reported it.",
		"example.org", .list = "sources", .columns = source_columns},
	{"alias", "list", "[DOMAIN{domain}] [--member TEXT{member}]", {"GET /v1/aliases"},
		"Lists aliases and their targets.",
		"example.org", .list = "aliases", .columns = alias_columns},
	{"alias", "show", "ADDRESS", {"GET /v1/aliases/{address}"},
		"Shows an alias and the number of accounts that it reaches.",
		"sales@example.org"},
	{"alias", "set", "ADDRESS TARGET{targets}...", {"PUT /v1/aliases/{address}", "GET /v1/aliases/{address}"},
		"Creates an alias or replaces its targets. The address *@DOMAIN makes a catch-all (catchall). The TARGET users:@DOMAIN stands for everyone in the domain, and closes the group to others.",
		"sales@example.org alice@example.org bob@example.org", .run = set_alias, .done = "Set the targets of $1."},
	{"alias", "policy", "ADDRESS", {"GET /v1/aliases/{address}/policy"},
		"Shows who may write to an alias or an LDAP group, and whether its members may send as it.",
		"staff@example.org"},
	{"alias", "policy", "ADDRESS [--writers WHO{writers}] [--send-as|--no-send-as]", {"PUT /v1/aliases/{address}/policy"},
		"Changes that policy. WHO is anyone, users or members.",
		"staff@example.org --writers users --no-send-as", .run = set_policy, .done = "Set the policy of $1."},
	{"alias", "remove", "ADDRESS", {"DELETE /v1/aliases/{address}"},
		"Deletes an alias, and takes its address out of other aliases, forwards, patterns and ACLs.",
		"sales@example.org", .done = "Removed the alias $1."},
	{"alias", "add-member", "ADDRESS TARGET", {"PUT /v1/aliases/{address}/targets/{target}"},
		"Adds one target to an alias, and creates the alias if needed.",
		"sales@example.org carol@example.org", .done = "Added $2 to $1."},
	{"alias", "add-target", "ADDRESS TARGET", {"PUT /v1/aliases/{address}/recipients/{target}"},
		"Like add-member, but does not mark the alias as a group. The mark only affects listings.",
		"info@example.org alice@example.org", .done = "Added $2 to $1."},
	{"alias", "remove-member", "ADDRESS TARGET", {"DELETE /v1/aliases/{address}/targets/{target}"},
		"Removes one target from an alias, and the alias with its last one.",
		"sales@example.org carol@example.org", .done = "Removed $2 from $1."},
	{"forward", "list", "[DOMAIN{domain}]", {"GET /v1/forwards"},
		"Lists the users whose mail is forwarded.",
		"example.org", .list = "forwards", .columns = forward_columns},
	{"forward", "show", "ADDRESS", {"GET /v1/users/{address}/forward"},
		"Shows where a user's mail is forwarded.",
		"alice@example.org"},
	{"forward", "set", "ADDRESS TARGET{targets}...", {"PUT /v1/users/{address}/forward"},
		"Forwards a user's mail without keeping a copy.",
		"alice@example.org alice@example.net", .done = "Mail for $1 is now forwarded, and no copy is kept."},
	{"forward", "copy", "ADDRESS TARGET{targets}...", {"PUT /v1/users/{address}/forward"},
		"Forwards a user's mail and keeps a copy.",
		"alice@example.org alice@example.net",
		.defaults = CTL_JSON({"keep_copy": true}), .done = "Mail for $1 is now forwarded, and a copy is kept."},
	{"forward", "remove", "ADDRESS", {"DELETE /v1/users/{address}/forward"},
		"Ends a user's forward.",
		"alice@example.org", .done = "Removed the forward of $1."},
	{"domain-alias", "show", "DOMAIN", {"GET /v1/domains/{domain}/alias"},
		"Shows which domain this one is an alias of.",
		"example.com"},
	{"domain-alias", "set", "DOMAIN TARGET{target}", {"PUT /v1/domains/{domain}/alias"},
		"Makes a local domain an alias of another.",
		"example.com example.org", .done = "$1 is now an alias of $2."},
	{"domain-alias", "remove", "DOMAIN", {"DELETE /v1/domains/{domain}/alias"},
		"Ends a domain alias.",
		"example.com", .done = "$1 is no longer an alias."},
	{"pattern", "list", "DOMAIN", {"GET /v1/domains/{domain}/patterns"},
		"Lists a domain's patterns in the order in which they are tried.",
		"example.org", .list = "patterns", .columns = pattern_columns},
	{"pattern", "set", "DOMAIN PATTERN{pattern} TARGET{target}", {"PUT /v1/domains/{domain}/patterns"},
		"Maps the local parts that match a regular expression to a target.",
		"example.org 'ticket-[0-9]+' support@example.org", .done = "Mapped $2 to $3."},
	{"pattern", "remove", "DOMAIN PATTERN{pattern}", {"DELETE /v1/domains/{domain}/patterns"},
		"Deletes a pattern.",
		"example.org 'ticket-[0-9]+'", .done = "Removed the pattern $2."},
	{"address", "resolve", "ADDRESS", {"GET /v1/addresses/{address}"},
		"Shows each step from an address to the recipients of its mail.",
		"sales@example.org", .list = "steps", .columns = resolve_columns},
	{"user", "send", "ADDRESS", {"POST /v1/users/{address}/send"},
		"Sends the message on standard input, of up to 512 KiB, as the user. To, Cc and Bcc name the recipients.",
		"alice@example.org", .prepare = add_message, .done = "Submitted the mail."},
	{"test-mail", "", "FROM TO{to}", {"POST /v1/users/{address}/test-mail"},
		"Sends a test mail as the user FROM, and prints an id for `trace`.",
		"alice@example.org carol@example.net", .done = "Submitted a test mail to $2."},
	{"find-mail", "", "[--sender TEXT{sender}] [--recipient TEXT{recipient}] [--subject TEXT{subject}] [--since TIME{since_us}] [--until TIME{until_us}|--older-than TIME{until_us}] [--domain DOMAIN{domain}]",
		{"GET /v1/mail-log"},
		"Searches the mail log of the last 30 days, newest first, and says what happened for each recipient. Each TEXT may be a part, in any case.",
		"--sender example.net --recipient alice --since 2d",
		.unit_ms = CTL_MINUTE_MS, .allows_empty = true, .list = "events", .columns = event_columns},
	{"trace", "", "MESSAGE-ID [ADDRESS{address}]", {"GET /v1/trace/{id}"},
		"Shows each step taken for a message. Give its Message-ID or the id in the SMTP reply; add the recipient if the id alone finds nothing.",
		"'<1234@example.net>' alice@example.org", .list = "steps", .columns = step_columns, .find_problem = find_cut},
	{0},
};
/* clang-format on */
