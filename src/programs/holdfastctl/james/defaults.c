/* Adds the rules, settings and findings for behaviour that James has without any mailet, and that
 * Holdfast lacks by default. */

#include "programs/holdfastctl/james/pipeline.h"

#define PREFIX_MAX 200
#define TEXT_MAX KIB(8)

const char *leading_rules(struct pipeline *p)
{
	const char *lmtp = "\n# James's LMTP delivers without the pipeline.\n"
			   "- name: lmtp\n  stage: data\n  if: {listener: lmtp}\n  then: accept\n";
	const char *passwords = "\n# plainAuthEnabled is false for James's SMTP.\n"
				"- name: no-smtp-passwords\n  stage: login\n"
				"  if: {protocol: smtp, credential: [password, app-password]}\n"
				"  then: reject\n";
	const char *senders =
		"\n# A +detail, a group or the empty sender would get past the rules on senders.\n"
		"- name: own-senders-only\n  stage: mail\n"
		"  if: {authenticated: yes, sender_is_own: no}\n"
		"  then: {reject: Send with your own address}\n";

	return draft_text(p->d,
		"# A draft from James's mailetcontainer.xml. See report.txt.\n%s%s%s%s",
		p->d->hook_rules ? p->d->hook_rules : "",
		p->d->refuses_smtp_passwords ? passwords : "", p->tests_senders ? senders : "",
		draft_get(p->d, "lmtp.listen") ? lmtp : "");
}

static void convert_bounce_text(struct draft *d, struct element *mailet)
{
	const char *prefix = take(d, mailet, "prefix", ""),
		   *text = take(d, mailet, "messageString", "");
	const char *yaml = "bounce:\n  default:\n", *path = NULL;
	if (!*prefix && !*text)
		return;

	const bool fits =
		strlen(prefix) <= PREFIX_MAX && !strchr(prefix, '\n') && strlen(text) <= TEXT_MAX;
	for (const char *at; fits && (at = strstr(text, "[machine]"));)
		text = draft_text(
			d, "%.*s${server}%s", (int)(at - text), text, at + strlen("[machine]"));
	if (*prefix)
		yaml = draft_text(d, "%s    subject: %s\n", yaml,
			draft_quote(d, draft_text(d, "%s ${subject}", prefix)));
	if (*text)
		yaml = draft_text(d, "%s    text: %s\n", yaml,
			draft_quote(d, draft_text(d, "%s\n\n${details}\n", text)));

	if (fits && strcasecmp(take(d, mailet, "action", "failed"), "failed") == 0)
		path = draft_file(d, "templates.yaml", yaml);
	draft_set(d, mailet, "templates.file", path);
	if (!path)
		draft_note(d, FINDING_UNTRANSLATED, mailet,
			"this wording of DSNBounce is left out; only the first one for failed mail "
			"becomes the template, if it fits");
}

static void note_clients(struct pipeline *p)
{
	draft_note(p->d,
		draft_get(p->d, "outbound.networks") ? FINDING_DIFFERS : FINDING_UNTRANSLATED,
		p->processors,
		"a matcher on the client's network grants no relaying here; a client without a "
		"login must be in outbound.networks");
	if (!p->knows_logins)
		draft_note(p->d, FINDING_NEXT, p->processors,
			"no matcher is SMTPAuthSuccessful, so the rules on the client's network "
			"also "
			"stop users who log in; before you offer submission or JMAP, add "
			"\"authenticated: no\" to those that deny relaying");
	if (!p->knows_own_mail)
		draft_note(p->d, FINDING_DIFFERS, p->processors,
			"forwarded mail counts as coming from 127.0.0.1, as up to James 3.6");
}

void convert_defaults(struct pipeline *p)
{
	struct draft *d = p->d;
	EACH_CHILD(processor, p->processors, "processor")
	EACH_CHILD(mailet, processor, "mailet")
	{
		if (strcmp(james_class(take(d, mailet, "@class", "")), "DSNBounce") == 0)
			convert_bounce_text(d, mailet);
	}

	draft_set(d, p->processors, "repository.retention", "0");
	draft_note(d, FINDING_NEXT, p->processors,
		"keep repository.retention at 0 when you merge the draft: James's repositories "
		"never expire, and by default ours do after 30 days");
	draft_note(d, FINDING_DIFFERS, p->processors,
		"without any setting, Holdfast also checks SPF, DKIM and DMARC, limits each user's "
		"recipients a day and each address's connections, locks out guessed logins, "
		"accepts +detail, and runs Sieve scripts and vacation replies");

	if (!p->knows_jmap)
		draft_note(d, FINDING_DIFFERS, p->processors,
			"no matcher tests for JMAP, so its mail counts as that of an SMTP login");
	if (p->tests_senders)
		draft_note(d, FINDING_DIFFERS, p->processors,
			"matchers test the sender, so a login cannot send with a +detail, as a "
			"group or with the empty sender, as with verifyIdentity");
	if (p->tests_clients)
		note_clients(p);
}
