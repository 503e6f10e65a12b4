/* The routes for drop lists, allow lists and DLP patterns. */

#include "admin/mail/admin_rules.h"
#include "mta/rules/lists.h"
#include "mta/rules/rules.h"

#define LAST_PART(request) ((request)->parts[(request)->part_count - 1])

static const char *const types[] = {"address", "domain", NULL};

static const struct admin_field sender_fields[] = {
	{"sender", ADMIN_TEXT, "The address or domain, normalised"},
	{"type", ADMIN_TEXT, "Which of the two it is", .choices = types},
	{"changed_us", ADMIN_TIME, "When it was added"},
	{0},
};
static const struct admin_field senders_fields[] = {
	{"senders", ADMIN_LIST, "Sorted", .fields = sender_fields}, {0}};

static const struct admin_field pattern_fields[] = {
	{"name", ADMIN_TEXT, "The pattern's name"},
	{"expression", ADMIN_TEXT, "The regular expression"},
	{"explanation", ADMIN_TEXT, "What it is for"},
	{"content", ADMIN_BOOL, "It applies to the subject, the text and attachment names"},
	{"sender", ADMIN_BOOL, "It applies to the envelope sender and the From field"},
	{"recipients", ADMIN_BOOL, "It applies to the recipients"},
	{"changed_us", ADMIN_TIME, "When it was set"},
	{0},
};
static const struct admin_field patterns_fields[] = {
	{"patterns", ADMIN_LIST, "Sorted by name", .fields = pattern_fields}, {0}};
static const struct admin_field new_pattern_fields[] = {
	{"expression", ADMIN_TEXT, "A POSIX extended regular expression; case is ignored", 0, 1,
		1000},
	{"explanation", ADMIN_TEXT, "What it is for", ADMIN_OPTIONAL, 0, 1000},
	{"content", ADMIN_BOOL,
		"Apply it to the subject, the text and attachment names; default true",
		ADMIN_OPTIONAL},
	{"sender", ADMIN_BOOL, "Apply it to the envelope sender and the From field",
		ADMIN_OPTIONAL},
	{"recipients", ADMIN_BOOL, "Apply it to the recipients", ADMIN_OPTIONAL},
	{0},
};

static struct rule_lists *lists_of(const struct admin_request *request)
{
	return rules_lists(request->context->rules);
}

/* The path names a user, a domain or neither. */
static struct error *find_owner(struct admin_request *request, struct list_owner *ret_owner)
{
	struct domain_info domain = {0};
	struct user_info user = {0};
	if (slice_equal(request->parts[1], SLICE("domains")))
		TRY(domain_get(
			&request->op, request->context->accounts, request->parts[2], &domain));
	if (slice_equal(request->parts[1], SLICE("users")))
		TRY(user_get(&request->op, request->context->accounts, request->parts[2], &user));
	*ret_owner = (struct list_owner){user.account, domain.name};
	return NULL;
}

static struct error *read_list(
	struct admin_request *request, enum list_kind kind, const struct rule_list **ret_list)
{
	struct list_owner owner;
	TRY(find_owner(request, &owner));
	return rule_list_read(&request->op, lists_of(request), kind, owner, ret_list);
}

/* ---- Drop lists and allow lists ---- */

static enum list_kind kind_of(const struct admin_request *request)
{
	return strstr(request->route->path, "allow-list") ? LIST_ALLOW : LIST_DROP;
}

static bool is_address(struct slice sender)
{
	return slice_find_char(sender, '@') < sender.len;
}

static struct error *find_sender(struct admin_request *request, struct slice *ret_sender)
{
	struct slice given = LAST_PART(request);
	struct address address;
	if (slice_find_char(given, '*') < given.len)
		return op_fail(&request->op, ERR_INVALID,
			"the list has no wildcards; give an address, or a domain without "
			"\"*@\"");
	if (!is_address(given))
		return domain_normalise(&request->op, given, ret_sender);
	TRY(address_normalise(&request->op, request->context->accounts, given, &address));
	if (address.detail.len)
		request->warning =
			"the entry has no +detail, and covers the address with every detail";
	*ret_sender = address.text;
	return NULL;
}

static struct error *list_senders(struct admin_request *request)
{
	const struct rule_list *list;
	TRY(read_list(request, kind_of(request), &list));
	json_t *senders = json_array();
	for (size_t i = 0; i < list->count; i++) {
		const struct list_entry *entry = &list->entries[i];
		json_array_append_new(senders,
			json_pack("{s:o, s:s, s:I}", "sender", admin_json_text(entry->name), "type",
				types[!is_address(entry->name)], "changed_us",
				(json_int_t)entry->row.changed_us));
	}
	rule_list_release(list);
	request->answer = json_pack("{s:o}", "senders", senders);
	return NULL;
}

static struct error *add_sender(struct admin_request *request)
{
	struct list_owner owner;
	struct slice sender;
	TRY(find_owner(request, &owner));
	TRY(find_sender(request, &sender));
	return rule_list_put(&request->op, lists_of(request), kind_of(request), owner, sender,
		(struct rule_list_item){0});
}

static struct error *remove_sender(struct admin_request *request)
{
	struct list_owner owner;
	struct slice sender;
	TRY(find_owner(request, &owner));
	TRY(find_sender(request, &sender));
	return rule_list_remove(&request->op, lists_of(request), kind_of(request), owner, sender);
}

/* ---- DLP ---- */

static struct error *list_patterns(struct admin_request *request)
{
	const struct rule_list *list;
	TRY(read_list(request, LIST_DLP, &list));
	json_t *patterns = json_array();
	for (size_t i = 0; i < list->count; i++) {
		const struct rule_list_item *row = &list->entries[i].row;
		json_array_append_new(patterns,
			json_pack("{s:o, s:o, s:o, s:b, s:b, s:b, s:I}", "name",
				admin_json_text(list->entries[i].name), "expression",
				admin_json_text(row->expression), "explanation",
				admin_json_text(row->explanation), "content",
				row->targets & DLP_CONTENT, "sender", row->targets & DLP_SENDER,
				"recipients", row->targets & DLP_RECIPIENTS, "changed_us",
				(json_int_t)row->changed_us));
	}
	rule_list_release(list);
	request->answer = json_pack("{s:o}", "patterns", patterns);
	return NULL;
}

static struct error *put_pattern(struct admin_request *request)
{
	const json_t *body = request->body;
	const struct rule_list_item item = {.expression = admin_text_field(request, "expression"),
		.explanation = admin_text_field(request, "explanation"),
		.targets =
			(json_is_false(json_object_get(body, "content")) ? 0 : DLP_CONTENT) |
			(json_is_true(json_object_get(body, "sender")) ? DLP_SENDER : 0) |
			(json_is_true(json_object_get(body, "recipients")) ? DLP_RECIPIENTS : 0)};
	struct list_owner owner;
	TRY(find_owner(request, &owner));
	if (!item.targets)
		return op_fail(&request->op, ERR_INVALID,
			"one of \"content\", \"sender\" and \"recipients\" must be true");
	return rule_list_put(
		&request->op, lists_of(request), LIST_DLP, owner, LAST_PART(request), item);
}

static struct error *remove_pattern(struct admin_request *request)
{
	struct list_owner owner;
	TRY(find_owner(request, &owner));
	return rule_list_remove(
		&request->op, lists_of(request), LIST_DLP, owner, LAST_PART(request));
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/drop-list", ADMIN_READ, ADMIN_SERVER, 200, list_senders, "Lists the senders that are denied for every recipient", NULL, NULL, senders_fields},
	{"PUT", "v1/drop-list/{sender}", ADMIN_ADMIN, ADMIN_SERVER, 204, add_sender, "Denies a sender for every recipient"},
	{"DELETE", "v1/drop-list/{sender}", ADMIN_ADMIN, ADMIN_SERVER, 204, remove_sender, "Removes a sender from the global drop list"},
	{"GET", "v1/domains/{domain}/drop-list", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_senders, "Lists the senders that are denied for a domain", NULL, NULL, senders_fields},
	{"PUT", "v1/domains/{domain}/drop-list/{sender}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, add_sender, "Denies a sender for a domain"},
	{"DELETE", "v1/domains/{domain}/drop-list/{sender}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_sender, "Removes a sender from a domain's drop list"},
	{"GET", "v1/users/{address}/drop-list", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_senders, "Lists the senders that are denied for a user", NULL, NULL, senders_fields},
	{"PUT", "v1/users/{address}/drop-list/{sender}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, add_sender, "Denies a sender for a user"},
	{"DELETE", "v1/users/{address}/drop-list/{sender}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_sender, "Removes a sender from a user's drop list"},
	{"GET", "v1/allow-list", ADMIN_READ, ADMIN_SERVER, 200, list_senders, "Lists the senders that are allowed for every recipient", NULL, NULL, senders_fields},
	{"PUT", "v1/allow-list/{sender}", ADMIN_ADMIN, ADMIN_SERVER, 204, add_sender, "Allows a sender for every recipient"},
	{"DELETE", "v1/allow-list/{sender}", ADMIN_ADMIN, ADMIN_SERVER, 204, remove_sender, "Removes a sender from the global allow list"},
	{"GET", "v1/domains/{domain}/allow-list", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_senders, "Lists the senders that are allowed for a domain", NULL, NULL, senders_fields},
	{"PUT", "v1/domains/{domain}/allow-list/{sender}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, add_sender, "Allows a sender for a domain"},
	{"DELETE", "v1/domains/{domain}/allow-list/{sender}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_sender, "Removes a sender from a domain's allow list"},
	{"GET", "v1/users/{address}/allow-list", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_senders, "Lists the senders that are allowed for a user", NULL, NULL, senders_fields},
	{"PUT", "v1/users/{address}/allow-list/{sender}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, add_sender, "Allows a sender for a user"},
	{"DELETE", "v1/users/{address}/allow-list/{sender}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_sender, "Removes a sender from a user's allow list"},
	{"GET", "v1/domains/{domain}/dlp", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_patterns, "Lists a domain's DLP patterns", NULL, NULL, patterns_fields},
	{"PUT", "v1/domains/{domain}/dlp/{dlp_pattern}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, put_pattern, "Adds or replaces a DLP pattern", NULL, new_pattern_fields},
	{"DELETE", "v1/domains/{domain}/dlp/{dlp_pattern}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_pattern, "Removes a DLP pattern"},
};
/* clang-format on */
const struct admin_routes admin_rule_list_routes = ADMIN_ROUTES(routes);
