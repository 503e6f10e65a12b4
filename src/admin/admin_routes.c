/* Lists the route tables, finds a request's route, validates its path and query, and builds paged
 * lists. */

#include "admin/mail/admin_dkim.h"
#include "admin/mail/admin_extensions.h"
#include "admin/mail/admin_mail_search.h"
#include "admin/system/admin_maintenance.h"
#include "admin/admin_private.h"
#include "admin/mail/admin_queue.h"
#include "admin/mail/admin_repositories.h"
#include "admin/mail/admin_rules.h"
#include "admin/users/admin_calendar_copies.h"
#include "admin/users/admin_sieve.h"
#include "admin/users/admin_user_tokens.h"

static const struct admin_routes *const tables[] = {&admin_status_routes, &admin_domain_routes,
	&admin_account_routes, &admin_folder_routes, &admin_alias_routes, &admin_vault_routes,
	&admin_index_routes, &admin_session_routes, &admin_task_routes, &admin_consistency_routes,
	&admin_token_routes, &admin_overview_routes, &admin_history_routes, &admin_trace_routes,
	&admin_mail_search_routes, &admin_consumer_routes, &admin_checkpoint_routes,
	&admin_backup_routes, &admin_message_routes, &admin_import_routes,
	&admin_domain_import_routes, &admin_move_routes, &admin_user_record_routes,
	&admin_maintenance_routes, &admin_queue_routes, &admin_dkim_routes,
	&admin_domain_dns_routes, &admin_diagnosis_routes, &admin_data_centre_routes,
	&admin_sieve_routes, &admin_rule_routes, &admin_rule_list_routes, &admin_repository_routes,
	&admin_extension_routes, &admin_user_token_routes, &admin_delegate_routes,
	&admin_acl_routes, &admin_expiry_routes, &admin_retention_routes, &admin_journal_routes,
	&admin_undo_routes, &admin_identity_routes, &admin_quota_routes, &admin_sieve_quota_routes,
	&admin_sending_limit_routes, &admin_send_as_routes, &admin_alias_sync_routes,
	&admin_disable_routes, &admin_phone_routes, &admin_leaver_routes, &admin_share_routes,
	&admin_invitation_routes, &admin_link_routes, &admin_recovery_routes,
	&admin_scheduled_routes, &admin_throwaway_routes, &admin_totp_routes,
	&admin_user_summary_routes, &admin_mail_log_routes, &admin_preview_routes,
	&admin_report_routes, &admin_certificate_routes, &admin_config_routes, &admin_rename_routes,
	&admin_test_mail_routes, &admin_login_lock_routes, &admin_user_sheet_routes,
	&admin_tenant_routes, &admin_store_routes, &admin_caller_routes,
	&admin_calendar_copy_routes};

#define PAGE_DEFAULT 1000
#define PAGE_MAX 10000

const struct admin_field admin_page_fields[] = {
	{"limit", ADMIN_NUMBER, "Maximum number of items; default 1000", ADMIN_OPTIONAL, 1,
		PAGE_MAX},
	{"after", ADMIN_TEXT, "The \"next\" of the previous page", ADMIN_OPTIONAL},
	{0},
};

static const char *const kinds[] = {"read", "write", "delete", NULL};

static const struct admin_field path_fields[] = {
	{"domain", ADMIN_TEXT, "A domain", 0, 1, 320},
	{"tenant", ADMIN_TEXT, "The name of a tenant", 0, 1, 64},
	{"scope", ADMIN_TEXT, "all, a domain, an address, or the id of an account", 0, 1, 320},
	{"target", ADMIN_TEXT, "A target address", 0, 1, 320},
	{"address", ADMIN_TEXT, "An address", 0, 1, 320},
	{"account", ADMIN_TEXT, "An address, or the id of an account", 0, 1, 320},
	{"account_id", ADMIN_UUID, "The id of an account"},
	{"message", ADMIN_UUID, "The id of a message in the vault"},
	{"mail", ADMIN_UUID, "The id of a mail in the queue or in a repository"},
	{"repository", ADMIN_TEXT, "The name of a mail repository", 0, 1, 64},
	{"task", ADMIN_UUID, "The id of a task"},
	{"search", ADMIN_UUID, "The id of a search across mailboxes"},
	{"hit", ADMIN_UUID, "The id of a hit of a search"},
	{"checkpoint", ADMIN_UUID, "The id of a checkpoint"},
	{"operation", ADMIN_UUID, "The id of an operation"},
	{"uid", ADMIN_NUMBER, "The UID of a message", 0, 1, UINT32_MAX},
	{"last_uid", ADMIN_NUMBER, "The last UID of a range", 0, 1, UINT32_MAX},
	{"session", ADMIN_NUMBER, "The number of a session of this node", 0, 1},
	{"letter", ADMIN_TEXT, "The name of a dead letter", 0, 1, 320},
	{"selector", ADMIN_TEXT, "The selector of a DKIM key", 0, 1, 63},
	{"extension", ADMIN_TEXT, "The name of a Lua function", 0, 1, 64},
	{"script", ADMIN_TEXT, "The name of a Sieve script", 0, 1, 512},
	{"data_center", ADMIN_TEXT, "The name of a data centre", 0, 1, 63},
	{"sender", ADMIN_TEXT, "An address or a domain", 0, 1, 320},
	{"who", ADMIN_TEXT, "An address or a domain", 0, 1, 320},
	{"dlp_pattern", ADMIN_TEXT, "The name of a DLP pattern", 0, 1, 64},
	{"identity", ADMIN_UUID, "The id of an identity"},
	{"token", ADMIN_UUID, "The id of a token"},
	{"app_password", ADMIN_UUID, "The id of an app password"},
	{"throwaway", ADMIN_TEXT, "A throw-away address", 0, 1, 320},
	{"delegate", ADMIN_TEXT, "The address of a delegate", 0, 1, 320},
	{"grantee", ADMIN_TEXT, "The address of a user or group", 0, 1, 320},
	{"kind", ADMIN_TEXT, "A kind of query", .choices = kinds},
	{"id", ADMIN_TEXT, "A Message-ID, or the id in the SMTP or LMTP reply", 0, 1, 1000},
	{0},
};

const struct admin_route *admin_route_at(size_t n)
{
	for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
		if (n < tables[i]->count)
			return &tables[i]->rows[n];
		n -= tables[i]->count;
	}
	return NULL;
}

static bool is_name(struct slice part)
{
	return slice_starts_with(part, SLICE("{"));
}

static bool path_matches(const struct admin_request *request, const struct admin_route *route)
{
	struct slice rest = slice_from_cstr(route->path);
	struct slice part;
	size_t at = 0;
	while (slice_split(&rest, '/', &part)) {
		if (at == request->part_count)
			return false;
		struct slice given = request->parts[at++];
		if (is_name(part) ? given.len == 0 : !slice_equal(part, given))
			return false;
	}
	return at == request->part_count;
}

const struct admin_route *admin_route_find(struct admin_request *request, const char **ret_allow)
{
	const struct admin_route *route;
	const char *allow = NULL;
	/* Every GET route also serves HEAD (RFC 9110 9.3.2); libmicrohttpd omits the body. */
	bool is_head = strcmp(request->method, "HEAD") == 0;
	for (size_t i = 0; (route = admin_route_at(i)); i++) {
		if (!path_matches(request, route))
			continue;
		if (strcmp(route->method, is_head ? "GET" : request->method) == 0)
			return route;
		allow = allow ? arena_printf(&request->op.arena, "%s, %s", allow, route->method)
			      : route->method;
		if (strcmp(route->method, "GET") == 0)
			allow = arena_printf(&request->op.arena, "%s, HEAD", allow);
	}
	*ret_allow = allow;
	return NULL;
}

const struct admin_field *admin_path_field(struct slice name)
{
	for (const struct admin_field *field = path_fields; field->name; field++)
		if (slice_equal(name, slice_from_cstr(field->name)))
			return field;
	return NULL;
}

struct error *admin_check_path(struct admin_request *request)
{
	struct slice rest = slice_from_cstr(request->route->path);
	struct slice part;
	for (size_t i = 0; slice_split(&rest, '/', &part); i++) {
		if (!is_name(part))
			continue;
		const struct admin_field *field =
			admin_path_field(slice_range(part, 1, part.len - 1));
		TRY(admin_check_text(&request->op, field, request->parts[i]));
	}
	return NULL;
}

static const struct admin_field *find_field(const struct admin_field *fields, struct slice name)
{
	for (; fields && fields->name; fields++)
		if (slice_equal(name, slice_from_cstr(fields->name)))
			return fields;
	return NULL;
}

static struct error *must_be_there(struct admin_request *request, const struct admin_field *fields)
{
	for (; fields && fields->name; fields++)
		if (!(fields->flags & ADMIN_OPTIONAL) && !admin_argument(request, fields->name).ptr)
			return op_fail(&request->op, ERR_INVALID, "the parameter \"%s\" is missing",
				fields->name);
	return NULL;
}

struct error *admin_check_query(struct admin_request *request)
{
	const struct admin_route *route = request->route;
	for (size_t i = 0; i < request->argument_count; i++) {
		const struct admin_argument *argument = &request->arguments[i];
		const struct admin_field *field = find_field(route->query, argument->name);
		if (!field && route->is_paged)
			field = find_field(admin_page_fields, argument->name);
		if (!field)
			return op_fail(&request->op, ERR_INVALID,
				"unknown parameter \"" SLICE_FMT "\"", SLICE_ARG(argument->name));
		TRY(admin_check_text(&request->op, field, argument->value));
	}
	return must_be_there(request, route->query);
}

/* ---- Paged lists ---- */

struct admin_page admin_page_begin(struct admin_request *request)
{
	uint64_t limit = admin_number_argument(request, "limit");
	return (struct admin_page){.after = admin_argument(request, "after"),
		.limit = limit ? (size_t)limit : PAGE_DEFAULT,
		.items = json_array()};
}

bool admin_page_wants(struct admin_page *page, struct slice name)
{
	if (slice_compare(name, page->after) <= 0 && page->after.len)
		return false;
	bool has_room = json_array_size(page->items) < page->limit;
	page->has_more = page->has_more || !has_room;
	return has_room;
}

void admin_page_add(struct admin_page *page, struct slice name, json_t *item)
{
	json_array_append_new(page->items, item);
	page->last = name;
}

void admin_page_end(struct admin_request *request, struct admin_page *page, const char *name)
{
	request->answer = json_pack("{s:o, s:o}", name, page->items, "next",
		page->has_more ? admin_json_text(page->last) : json_null());
}
