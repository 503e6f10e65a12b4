/* holdfastctl user import-james: reads a server's configuration from James's WebAdmin API, and
 * writes it to our API, which has the same routes. It changes nothing in James. */

#include <stdio.h>
#include <stdlib.h>

#include "base/text_file.h"
#include "programs/holdfastctl/ctl_run.h"
#include "wire/http/http.h"

#define ANSWER_MAX MIB(256)

enum kind { DOMAINS, USERS, MAPPINGS, QUOTAS, VACATIONS, DELEGATES, KIND_COUNT };
static const char *const kind_names[] = {
	"domains", "users", "mappings", "quotas", "vacations", "delegates"};

struct copy {
	struct ctl *ctl;
	struct op *op;
	struct http_client *james;
	const char *url;
	const char *authorization; /* NULL: none */
	const char *domain;        /* the domain for names that have none; may be NULL */
	json_t *users;             /* address of a user who exists here -> name in James */
	json_t *left;
	json_int_t counts[KIND_COUNT];
};

#define TEXT(copy, ...) arena_printf(&(copy)->op->arena, __VA_ARGS__)
#define ENCODED(copy, text) ctl_encode(&(copy)->op->arena, text)

static void leave(struct copy *copy, const char *what, const char *why)
{
	json_array_append_new(copy->left, json_pack("{s:s, s:s}", "what", what, "reason", why));
}

static const char *text_of(const json_t *value)
{
	return json_is_string(value) ? json_string_value(value) : "";
}

static const char *qualify(struct copy *copy, const char *name)
{
	return !copy->domain || strchr(name, '@') ? name : TEXT(copy, "%s@%s", name, copy->domain);
}

/* Fetches JSON from James. With `is_optional`, a 404 gives NULL, because James has some routes only
 * with certain modules. */
static struct error *get(
	struct copy *copy, const char *path, json_type type, bool is_optional, json_t **ret_json)
{
	struct op *op = copy->op;
	struct http_request request = {"GET", TEXT(copy, "%s/%s", copy->url, path),
		&copy->authorization, copy->authorization != NULL, .answer_max = ANSWER_MAX};
	*ret_json = NULL;
	http_send(op, copy->james, &request);
	if (!request.status)
		return op_fail(
			op, ERR_UNAVAILABLE, "cannot read %s: %s", request.url, request.problem);
	if (request.status == 404 && is_optional)
		return NULL;
	if (request.status != 200)
		return op_fail(op, ERR_INVALID, "%s answers with the status %d%s", request.url,
			request.status,
			request.status == 401 ? "; see --token-file and --password-file" : "");
	json_auto_t *json = json_loadb(request.answer.ptr, request.answer.len, 0, NULL);
	if (!json || json_typeof(json) != type)
		return op_fail(op, ERR_INVALID, "%s does not answer as James does", request.url);
	*ret_json = json_incref(json);
	return NULL;
}

/* Sends a change to our server. A refused change is reported as left out, and the copy
 * continues. */
static struct error *put(struct copy *copy, enum kind kind, const char *what, const char *method,
	const char *path, json_t *body)
{
	AUTO_REPLY(reply);
	TRY(ctl_request(copy->op, copy->ctl->socket_path, method, path, body, &reply));
	const char *message = json_member_text(reply.json, "message");
	if (reply.status < 400)
		copy->counts[kind]++;
	else
		leave(copy, what, *message ? message : ctl_fault(&reply));
	return NULL;
}

/* `field` is the part of James's answer that holds the limits of this level; NULL: the whole. */
static struct error *copy_quota(
	struct copy *copy, const char *whose, const char *from, const char *field, const char *to)
{
	json_auto_t *answer = NULL;
	TRY(get(copy, from, JSON_OBJECT, true, &answer));
	json_t *limits = field ? json_object_get(answer, field) : answer;
	if (!json_is_number(json_object_get(limits, "count")) &&
		!json_is_number(json_object_get(limits, "size")))
		return NULL;
	return put(copy, QUOTAS, TEXT(copy, "the quota of %s", whose), "PUT", to, limits);
}

/* ---- Domains ---- */

static struct error *copy_domain(struct copy *copy, const char *domain)
{
	const char *name = ENCODED(copy, domain), *quota = TEXT(copy, "quota/domains/%s", name);
	json_auto_t *dlp = NULL;
	TRY(put(copy, DOMAINS, TEXT(copy, "the domain %s", domain), "PUT",
		TEXT(copy, "domains/%s", name), NULL));
	TRY(copy_quota(copy, domain, quota, "domain", quota));
	TRY(get(copy, TEXT(copy, "dlp/rules/%s", name), JSON_OBJECT, true, &dlp));
	if (json_array_size(json_object_get(dlp, "rules")))
		leave(copy, TEXT(copy, "the DLP rules of %s", domain),
			"they are Java's expressions; see `dlp`");
	return NULL;
}

/* Copies the domains and the server's quota. The domain localhost, which James always has, is
 * skipped. */
static struct error *copy_domains(struct copy *copy)
{
	json_auto_t *domains = NULL;
	TRY(get(copy, "domains", JSON_ARRAY, false, &domains));
	for (size_t i = 0; i < json_array_size(domains); i++)
		if (strcmp(text_of(json_array_get(domains, i)), "localhost") != 0)
			TRY(copy_domain(copy, text_of(json_array_get(domains, i))));
	return copy_quota(copy, "the server", "quota", NULL, "quota");
}

/* ---- Users ---- */

static struct error *copy_user(struct copy *copy, const char *name)
{
	const char *address = qualify(copy, name);
	json_auto_t *body = json_pack("{s:[{s:s}]}", "users", "address", address);
	AUTO_REPLY(reply);
	TRY(ctl_request(copy->op, copy->ctl->socket_path, "POST", "v1/user-records", body, &reply));
	const json_t *failed = json_array_get(json_object_get(reply.json, "failed"), 0);
	if (failed || ctl_fault(&reply)) {
		leave(copy, TEXT(copy, "the user %s", name),
			!strchr(address, '@') ? "it has no domain; use --domain"
			: failed              ? json_member_text(failed, "error")
					      : ctl_fault(&reply));
		return NULL;
	}
	copy->counts[USERS]++;
	json_object_set_new(copy->users, address, json_string(name));
	return NULL;
}

static struct error *copy_settings(struct copy *copy, const char *address, const char *name)
{
	const char *there = ENCODED(copy, name), *here = ENCODED(copy, address);
	json_auto_t *vacation = NULL, *delegates = NULL, *identities = NULL;
	TRY(copy_quota(copy, address, TEXT(copy, "quota/users/%s", there), "user",
		TEXT(copy, "quota/users/%s", here)));
	TRY(get(copy, TEXT(copy, "vacation/%s", there), JSON_OBJECT, true, &vacation));
	if (*json_member_text(vacation, "textBody") || *json_member_text(vacation, "htmlBody") ||
		json_is_true(json_object_get(vacation, "enabled")))
		TRY(put(copy, VACATIONS, TEXT(copy, "the vacation reply of %s", address), "POST",
			TEXT(copy, "vacation/%s", here), vacation));
	TRY(get(copy, TEXT(copy, "users/%s/authorizedUsers", there), JSON_ARRAY, true, &delegates));
	for (size_t i = 0; i < json_array_size(delegates); i++) {
		const char *delegate = qualify(copy, text_of(json_array_get(delegates, i)));
		TRY(put(copy, DELEGATES, TEXT(copy, "the delegate %s of %s", delegate, address),
			"PUT",
			TEXT(copy, "users/%s/authorizedUsers/%s", here, ENCODED(copy, delegate)),
			NULL));
	}
	TRY(get(copy, TEXT(copy, "users/%s/identities", there), JSON_ARRAY, true, &identities));
	for (size_t i = 0; i < json_array_size(identities); i++) {
		const json_t *one = json_array_get(identities, i);
		if (json_is_true(json_object_get(one, "mayDelete")) ||
			*json_member_text(one, "textSignature") ||
			*json_member_text(one, "htmlSignature"))
			leave(copy,
				TEXT(copy, "the identity %s of %s", json_member_text(one, "email"),
					address),
				"see `identity add`");
	}
	return NULL;
}

static struct error *copy_users(struct copy *copy)
{
	struct op *op = copy->op;
	json_auto_t *users = NULL;
	const char *address;
	json_t *name;
	TRY(get(copy, "users", JSON_ARRAY, false, &users));
	for (size_t i = 0; i < json_array_size(users); i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(copy_user(copy, json_member_text(json_array_get(users, i), "username")));
		arena_release(&op->arena, mark);
	}
	json_object_foreach(copy->users, address, name)
	{
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(copy_settings(copy, address, text_of(name)));
		arena_release(&op->arena, mark);
	}
	return NULL;
}

/* ---- Mappings ---- */

/* Copies one mapping. A source without "@" is a whole domain. A mapping whose source is a user
 * becomes a forward. */
static struct error *copy_mapping(struct copy *copy, const char *source, const json_t *mapping)
{
	const char *type = json_member_text(mapping, "type"),
		   *target = json_member_text(mapping, "mapping");
	const char *what = TEXT(copy, "the mapping of %s to %s", source, target);
	const bool is_domain = !strchr(source, '@');
	if (strcmp(type, "DomainAlias") == 0 || (is_domain && strcmp(type, "Domain") == 0))
		return put(copy, MAPPINGS, what, "PUT",
			TEXT(copy, "domains/%s/aliases/%s", ENCODED(copy, target),
				ENCODED(copy, source)),
			NULL);
	const bool is_group = strcmp(type, "Group") == 0;
	if (!is_group && strcmp(type, "Alias") != 0 && strcmp(type, "Forward") != 0 &&
		strcmp(type, "Address") != 0) {
		leave(copy, what,
			TEXT(copy, "its type is %s; see `pattern set` and `alias set`", type));
		return NULL;
	}
	const char *from = ENCODED(copy, is_domain ? TEXT(copy, "*@%s", source) : source);
	const char *to = ENCODED(copy, target);
	return put(copy, MAPPINGS, what, "PUT",
		json_object_get(copy->users, source)
			? TEXT(copy, "address/forwards/%s/targets/%s", from, to)
			: TEXT(copy, "v1/aliases/%s/%s/%s", from,
				  is_group ? "targets" : "recipients", to),
		NULL);
}

static struct error *copy_mappings(struct copy *copy)
{
	json_auto_t *all = NULL;
	const char *source;
	json_t *list;
	TRY(get(copy, "mappings", JSON_OBJECT, false, &all));
	json_object_foreach(all, source, list) for (size_t i = 0; i < json_array_size(list); i++)
	{
		struct arena_mark mark = arena_mark(&copy->op->arena);
		TRY(copy_mapping(copy, source, json_array_get(list, i)));
		arena_release(&copy->op->arena, mark);
	}
	return NULL;
}

/* ---- The command ---- */

static void print_report(const struct copy *copy)
{
	static const struct ctl_column columns[] = {
		{"LEFT", "what", CTL_TEXT}, {"REASON", "reason", CTL_TEXT}, {0}};
	json_auto_t *report = json_pack("{s:O}", "left", copy->left);
	for (size_t i = 0; i < KIND_COUNT; i++)
		json_object_set_new(report, kind_names[i], json_integer(copy->counts[i]));
	if (copy->ctl->wants_json) {
		ctl_print(copy->ctl, report);
		return;
	}
	for (size_t i = 0; i < KIND_COUNT; i++)
		printf("%s%s %lld", i ? ", " : "Copied: ", kind_names[i], copy->counts[i]);
	puts(".\nWebAdmin does not give out passwords, Sieve scripts or JMAP filters.");
	if (json_array_size(copy->left))
		ctl_print_table(copy->left, columns);
}

static struct error *prepare(struct copy *copy)
{
	const char *token_file = ctl_option(copy->ctl, "--token-file");
	const char *password_file = ctl_option(copy->ctl, "--password-file");
	struct slice url = slice_from_cstr(copy->ctl->arguments[0]), secret;
	if (!http_is_origin(url))
		return op_fail(copy->op, ERR_INVALID,
			"the URL must be like http://james.example.org:8000");
	url.len -= slice_ends_with(url, SLICE("/"));
	copy->url = arena_cstr(&copy->op->arena, url);
	if (token_file && password_file)
		return op_fail(
			copy->op, ERR_INVALID, "give only one of --token-file and --password-file");
	const char *path = token_file ? token_file : password_file;
	if (!path)
		return NULL;
	TRY(text_file_read(copy->op, path, KIB(64), &secret));
	secret = slice_trim(secret);
	if (!secret.len || slice_find_char(secret, '\n') < secret.len)
		return op_fail(copy->op, ERR_INVALID, "%s must have exactly one line", path);
	copy->authorization = TEXT(copy, "%s" SLICE_FMT,
		token_file ? "Authorization: Bearer " : "Password: ", SLICE_ARG(secret));
	return NULL;
}

static struct error *copy_site(struct copy *copy)
{
	TRY(copy_domains(copy));
	TRY(copy_users(copy));
	return copy_mappings(copy);
}

static int import_james(struct ctl *ctl)
{
	const struct http_config config = {
		.ca_file = ctl_option(ctl, "--ca-file"), .connect_ms = 10000, .timeout_ms = 300000};
	json_auto_t *users = json_object(), *left = json_array();
	struct copy copy = {
		ctl, &ctl->op, .domain = ctl_option(ctl, "--domain"), .users = users, .left = left};
	struct error *err = prepare(&copy);
	if (err)
		return ctl_refuse(ctl, err->message);
	copy.james = http_client_new(&config);
	err = copy_site(&copy);
	http_client_free(copy.james);
	if (!err || copy.counts[DOMAINS])
		print_report(&copy);
	if (err)
		return ctl_complain(&ctl->op, err);
	return json_array_size(left) ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* clang-format off */
const struct ctl_command ctl_james_commands[] = {
	{"user", "import-james", "URL [--domain DOMAIN] [--token-file FILE] [--password-file FILE] [--ca-file FILE]", {"POST /v1/user-records"},
		"Copies domains, users, aliases, groups, forwards, quotas, vacation replies and delegates from the WebAdmin API of Apache James, and lists what it left. New users have no password. --domain applies to users without a domain; --token-file holds WebAdmin's JWT, and --password-file its password.",
		"http://james.example.org:8000", .run = import_james},
	{0},
};
/* clang-format on */
