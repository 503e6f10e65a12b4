/* Converts each of James's files, and reports what nothing has read. */

#include "programs/holdfastctl/james/convert.h"

static void convert_listeners(struct draft *d, struct element *root)
{
	take_all(root, "executeGroupListeners");
	EACH_CHILD(listener, root, "listener")
	{
		const char *class = james_class(take(d, listener, "class", ""));
		mark_used(listener);
		draft_note(d, FINDING_LEFT, listener, "the listener %s is not translated%s", class,
			equivalent_hint(d, class));
	}
}

static void convert_dns(struct draft *d, struct element *root)
{
	take_all(root, "@class servers autodiscover authoritative maxcachesize singleIPperMX");
	if (element_child(element_child(root, "servers"), "server"))
		draft_note(d, FINDING_LEFT, root,
			"the name servers are not copied; set dns.resolvers if they pass DNSSEC "
			"on");
}

static void convert_mappings(struct draft *d, struct element *root)
{
	take_all(root, "@class mappingLimit");
	if (!take_flag(d, root, "recursiveMapping", true))
		draft_note(d, FINDING_LEFT, root, "mappings are always recursive here");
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
	draft_set(d, container, "imap.separator", "dot");
	convert_users(d, get(context, "usersrepository"), get(context, "domainlist"));
	convert_dns(d, get(context, "dnsservice"));
	convert_listeners(d, get(context, "listeners"));
	convert_mappings(d, get(context, "recipientrewritetable"));
	TRY(convert_pipeline(d, container));
	const char *names = JAMES_FILES;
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
