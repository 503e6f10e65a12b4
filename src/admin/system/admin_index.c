/* The routes that show and rebuild the search index of one account. */

#include "admin/admin_private.h"
#include "search/indexer/search.h"

static const struct admin_field index_fields[] = {
	{"messages", ADMIN_NUMBER, "Messages in the account"},
	{"indexed", ADMIN_NUMBER, "Messages in the index"},
	{"modseq", ADMIN_NUMBER, "The account's MODSEQ"},
	{"cursor", ADMIN_NUMBER, "The MODSEQ that the index has reached; 0 if there is no index"},
	{"documents", ADMIN_NUMBER, "Documents in the index"},
	{"dead", ADMIN_NUMBER, "Documents of deleted messages"},
	{"places", ADMIN_NUMBER, "Message locations in the index"},
	{"bytes", ADMIN_NUMBER, "Size in bytes"},
	{"owed", ADMIN_NUMBER, "Messages whose attachments are waiting to be indexed"},
	{"given_up", ADMIN_NUMBER, "Messages whose attachments could not be read"},
	{"waiting", ADMIN_BOOL, "Whether the account is queued for indexing"},
	{"small", ADMIN_BOOL,
		"Whether the account is too small to need an index; its messages then count as "
		"indexed"},
	{0},
};

static struct error *find_index(struct admin_request *request, struct account_id *ret_account)
{
	struct user_info user;
	if (!request->context->search)
		return op_fail(
			&request->op, ERR_NOT_FOUND, "search indexing is disabled (search.index)");
	TRY(user_get(&request->op, request->context->accounts, request->parts[2], &user));
	*ret_account = user.account;
	return NULL;
}

static struct error *get_index(struct admin_request *request)
{
	struct account_id account;
	struct search_status status;
	struct index_size size;
	TRY(find_index(request, &account));
	TRY(search_status(&request->op, request->context->search, account, &status));
	TRY(search_measure(&request->op, request->context->search, account, &size));
	request->answer = json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:b, s:b}",
		"messages", (json_int_t)status.messages, "indexed",
		(json_int_t)(status.is_small ? status.messages : status.indexed), "modseq",
		(json_int_t)status.modseq, "cursor", (json_int_t)status.cursor, "documents",
		(json_int_t)size.documents, "dead", (json_int_t)size.dead, "places",
		(json_int_t)size.places, "bytes", (json_int_t)size.bytes, "owed",
		(json_int_t)size.owed, "given_up", (json_int_t)size.given_up, "waiting",
		status.is_waiting, "small", status.is_small);
	return NULL;
}

static struct error *rebuild_index(struct admin_request *request)
{
	struct account_id account;
	TRY(find_index(request, &account));
	return search_rebuild(&request->op, request->context->search, account);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/index", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_index, "Shows the state of an account's search index", NULL, NULL, index_fields},
	{"POST", "v1/users/{address}/index/rebuild", ADMIN_OPERATE, ADMIN_PATH_DOMAIN, 204, rebuild_index, "Rebuilds the index in the background"},
};
/* clang-format on */
const struct admin_routes admin_index_routes = ADMIN_ROUTES(routes);
