/* Translates James's DKIMHook into a rule. */

#include "programs/holdfastctl/james/convert.h"

/* Turns a comma-separated list into quoted YAML items, each with `prefix`. Returns NULL if the list
 * is empty. */
static const char *quoted_list(struct draft *d, const char *prefix, const char *list)
{
	const char *out = NULL;
	for (const char *word; (word = next_word(d, &list, ","));) {
		const char *item = draft_quote(d, draft_text(d, "%s%s", prefix, word));
		d->unreadable += strpbrk(word, "*?\\") != NULL;
		out = out ? draft_text(d, "%s, %s", out, item) : item;
	}
	return out;
}

/* The condition for the mail that is checked, with a comma after it; empty for all mail. */
static const char *checked_mail(struct draft *d, struct element *hook)
{
	const char *senders = quoted_list(d, "*@", take(d, hook, "onlyForSenderDomain", ""));
	const char *entities = take(d, hook, "validatedEntities", "envelope,headers"), *any = "";
	for (const char *word; senders && (word = next_word(d, &entities, ","));) {
		const bool is_envelope = strcasecmp(word, "envelope") == 0;
		d->unreadable += !is_envelope && strcasecmp(word, "headers") != 0;
		any = draft_text(d, "%s%s{%s: [%s]}", any, *any ? ", " : "",
			is_envelope ? "sender" : "from", senders);
	}
	return *any ? draft_text(d, "any: [%s], ", any) : "";
}

bool convert_dkim_hook(struct draft *d, struct element *hook)
{
	const size_t unreadable = d->unreadable;
	const char *checked = checked_mail(d, hook);
	const char *signers = quoted_list(d, "", take(d, hook, "expectedDToken", ""));
	const bool is_required = take_flag(d, hook, "signatureRequired", true) || signers;
	take_all(hook, "forceCRLF");
	if (first_unused(hook) || d->unreadable != unreadable)
		return false;

	d->hook_rules = draft_text(d,
		"%s\n# James's DKIMHook.\n- name: dkim-hook-%u\n  stage: data\n"
		"  if: {listener: smtp, trusted: no, %snot: {any: [%s{dkim_domain: [%s]}]}}\n"
		"  then: {reject: 530 5.7.20 The mail lacks the required DKIM signature}\n",
		d->hook_rules ? d->hook_rules : "", ++d->hook_count, checked,
		is_required ? "" : "{dkim: none}, ", signers ? signers : "\"*\"");
	draft_note(d, FINDING_DIFFERS, hook,
		"DKIMHook applies to all of smtp.listen, and a key that cannot be looked up defers "
		"the mail");
	return true;
}
