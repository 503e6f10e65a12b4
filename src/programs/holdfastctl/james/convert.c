/* Converts each of James's files, and reports what nothing has read. */

#include "programs/holdfastctl/james/convert.h"

#define DELIMITER_KEY "james.mailbox.folder.delimiter"

static void convert_listeners(struct draft *d, struct element *root)
{
	report_as_not_copied(d, root, "executeGroupListeners");
	EACH_CHILD(listener, root, "listener")
	{
		const char *class = james_class(take(d, listener, "class", ""));
		mark_used(listener);
		if (strcmp(class, "RspamdListener") == 0 && convert_rspamd_listener(d, listener))
			continue;
		draft_note(d, FINDING_UNTRANSLATED, listener, "the listener %s is not translated%s",
			class, equivalent_hint(d, class));
	}
}

static void convert_dns(struct draft *d, struct element *root)
{
	take_all(root, "@class servers");
	report_as_not_copied(d, root,
		"autodiscover authoritative maxcachesize negativeCacheTTL singleIPperMX verbose");
	if (element_child(element_child(root, "servers"), "server"))
		draft_note(d, FINDING_UNTRANSLATED, root,
			"the name servers are not copied; set dns.resolvers if they pass DNSSEC "
			"on");
}

static void convert_mappings(struct draft *d, struct element *root)
{
	take_all(root, "@class");
	report_as_not_copied(d, root, "mappingLimit");
	if (!take_flag(d, root, "recursiveMapping", true))
		draft_note(d, FINDING_UNTRANSLATED, root, "mappings are always recursive here");
}

/* Converts the folder separator in jvm.properties. Of that file's other keys, only those that start
 * with "james." are reported, because the rest mostly tune the JVM. */
static void convert_separator(struct draft *d, struct element *jvm)
{
	const struct element *at = jvm ? jvm : &(struct element){"jvm.properties"};
	const char *name = take(d, jvm, DELIMITER_KEY, "dot");
	const bool is_dot = strcasecmp(name, "dot") == 0, is_slash = strcasecmp(name, "slash") == 0;
	d->separator = is_dot ? '.' : is_slash ? '/' : '\0';
	draft_set(d, at, "imap.separator", is_dot ? "dot" : "slash");
	if (!d->separator)
		draft_note(d, FINDING_UNTRANSLATED, at,
			DELIMITER_KEY " is neither dot nor slash, so clients and Sieve scripts get "
				      "slashes in folder names");
	else if (!element_child(jvm, DELIMITER_KEY))
		draft_note(d, FINDING_NEXT, at,
			"imap.separator is dot, as is James's default; change it if James's "
			"command line sets " DELIMITER_KEY);

	for (struct element *key = jvm ? jvm->children : NULL; key; key = key->next)
		if (!key->is_used && strncmp(key->name, "james.", 6) == 0)
			draft_note(d, FINDING_DIFFERS, key, "%s is not copied", key->name);
}

struct error *james_convert(struct draft *d, james_file_getter get, void *context)
{
	static const char *const protocols[] = {"smtp", "lmtp", "imap", "pop3", "managesieve"};
	struct element *container = get(context, "mailetcontainer");
	for (size_t i = 0; i < ARRAY_SIZE(protocols); i++)
		convert_servers(
			d, get(context, draft_text(d, "%sserver", protocols[i])), protocols[i]);
	if (!draft_get(d, "tls.certificate")) {
		draft_set(d, container, "tls.certificate",
			draft_text(d, "%s/certificate.pem", d->folder));
		draft_set(d, container, "tls.key", draft_text(d, "%s/key.pem", d->folder));
		draft_set(d, container, "tls.self_sign", "yes");
	}
	convert_separator(d, get(context, "jvm"));
	d->rspamd = get(context, "rspamd");
	convert_users(d, get(context, "usersrepository"), get(context, "domainlist"));
	convert_dns(d, get(context, "dnsservice"));
	convert_listeners(d, get(context, "listeners"));
	convert_mappings(d, get(context, "recipientrewritetable"));
	TRY(convert_pipeline(d, container));
	take_all(d->rspamd, "rspamdPassword");
	report_as_not_copied(d, d->rspamd, "perUserBayes");
	const char *names = JAMES_FILES " rspamd";
	for (const char *name; (name = next_word(d, &names, " "));)
		if (get(context, name))
			note_unused(d, get(context, name));
	draft_note(d, FINDING_NEXT, &(struct element){"holdfast.conf"},
		"give the draft to the server's user, and run `holdfastd --check` on it");
	draft_finish(d);
	if (d->spent > DRAFT_TEXT_MAX)
		return op_fail(
			d->op, ERR_INVALID, "the configuration exceeds the limits of a draft");
	return NULL;
}
