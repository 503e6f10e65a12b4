/* The routes for the default quota, the domains' caps, and the users who are closest to their
 * quota. */

#include <stdlib.h>

#include "events/consumer/usage.h"
#include "users/directory/quota/quota_policy.h"
#include "admin/admin_private.h"
#include "jobs/task/quota_warning_kind.h"
#include "jobs/task/runner.h"

#define PAGE 1000
#define RANKED_DEFAULT 100
#define RANKED_MAX 10000

const struct admin_field admin_quota_fields[] = {
	{"bytes", ADMIN_NUMBER, "Limit in bytes; 0 inherits the default"},
	{"count", ADMIN_NUMBER, "Limit in messages; 0 inherits the default"},
	{0},
};

json_t *admin_quota_json(struct quota_limits quota)
{
	return json_pack(
		"{s:I, s:I}", "bytes", (json_int_t)quota.bytes, "count", (json_int_t)quota.count);
}

struct quota_limits admin_quota_given(struct admin_request *request)
{
	return (struct quota_limits){.bytes = admin_number_field(request, "bytes"),
		.count = admin_number_field(request, "count")};
}

static const struct admin_field default_fields[] = {
	{"quota", ADMIN_OBJECT, "The stored default", .fields = admin_quota_fields},
	{"limit", ADMIN_OBJECT, "The default in force, with the settings; 0 means unlimited",
		.fields = admin_quota_fields},
	{0},
};
static const struct admin_field cap_fields[] = {
	{"bytes", ADMIN_NUMBER, "The highest limit in bytes; 0 means no cap"},
	{"count", ADMIN_NUMBER, "The highest limit in messages; 0 means no cap"},
	{0},
};
static const struct admin_field use_query[] = {
	{"domain", ADMIN_TEXT, "Only this domain", ADMIN_OPTIONAL, 1, 255},
	{"limit", ADMIN_NUMBER, "Maximum number of users; default 100", ADMIN_OPTIONAL, 1,
		RANKED_MAX},
	{0},
};
static const struct admin_field user_use_fields[] = {
	{"address", ADMIN_TEXT, "The user"},
	{"used", ADMIN_OBJECT, "The recorded storage use", .fields = admin_quota_fields},
	{"limit", ADMIN_OBJECT, "The effective quota; 0 means unlimited",
		.fields = admin_quota_fields},
	{"percent", ADMIN_NUMBER, "The use of the limit that is closer; 0 without a quota"},
	{0},
};
static const struct admin_field use_fields[] = {
	{"users", ADMIN_LIST, "By falling share of the quota, then by size",
		.fields = user_use_fields},
	{0},
};

static struct error *get_default(struct admin_request *request)
{
	struct accounts *accounts = request->context->accounts;
	struct quota_limits stored;
	TRY(quota_default_load(&request->op, accounts, &stored));
	const struct quota_limits limit = quota_in_force(accounts, stored, stored);
	const struct quota_limits shown = {
		stored.bytes ? limit.bytes : 0, stored.count ? limit.count : 0};
	request->answer = json_pack(
		"{s:o, s:o}", "quota", admin_quota_json(shown), "limit", admin_quota_json(limit));
	return NULL;
}

void admin_quota_changed(struct admin_request *request, struct slice domain)
{
	struct op *op = &request->op;
	struct error *err = domain.len ? domain_normalise(op, domain, &domain) : NULL;
	err = err ? err : task_quota_warning_submit(op, request->context->accounts, domain);
	if (err)
		request->warning = arena_printf(&op->arena,
			"the quota is set, but its users are not warned yet (%s); run `holdfastctl "
			"task submit quota-warnings`",
			error_chain(&op->arena, err));
	task_runner_wake(request->context->tasks);
}

static struct error *put_default(struct admin_request *request)
{
	TRY(quota_default_set(
		&request->op, request->context->accounts, admin_quota_given(request)));
	admin_quota_changed(request, SLICE_NONE);
	return NULL;
}

static struct error *get_cap(struct admin_request *request)
{
	struct domain_info domain;
	struct quota_limits cap;
	TRY(domain_get(&request->op, request->context->accounts, request->parts[2], &domain));
	TRY(quota_cap_get(&request->op, request->context->accounts, domain.name, &cap));
	request->answer = admin_quota_json(cap);
	return NULL;
}

static struct error *put_cap(struct admin_request *request)
{
	struct domain_info domain;
	TRY(domain_get(&request->op, request->context->accounts, request->parts[2], &domain));
	return quota_cap_set(
		&request->op, request->context->accounts, domain.name, admin_quota_given(request));
}

struct ranked {
	struct slice address;
	struct quota_limits used, limit;
	double share;
};

struct ranking {
	struct arena arena;      /* holds the uses and the addresses */
	struct hash_map uses;    /* account -> its usage, as a struct quota_limits */
	struct hash_map domains; /* domain -> its quota, once its users' use has been read */
	struct buf users;        /* an array of struct ranked */
};

static void keep_use(void *context, struct account_id account, const struct usage *usage)
{
	struct ranking *ranking = context;
	struct quota_limits *used = ARENA_NEW(&ranking->arena, struct quota_limits);
	*used = (struct quota_limits){usage->bytes, usage->messages};
	hash_map_put(&ranking->uses, ID_SLICE(account), used);
}

static struct error *learn_domain(struct admin_request *request, struct ranking *ranking,
	struct slice name, struct quota_limits *ret_quota)
{
	struct quota_limits *quota = hash_map_find(&ranking->domains, name);
	if (!quota) {
		struct domain_info domain;
		TRY(domain_get(&request->op, request->context->accounts, name, &domain));
		TRY(usage_each(&request->op, request->context->store, name, keep_use, ranking));
		quota = ARENA_NEW(&ranking->arena, struct quota_limits);
		*quota = domain.quota;
		hash_map_put(&ranking->domains, name, quota);
	}
	*ret_quota = *quota;
	return NULL;
}

static double share_of(uint64_t used, uint64_t limit)
{
	return limit ? (double)used / (double)limit : 0;
}

static struct error *rank_page(
	struct admin_request *request, struct ranking *ranking, struct list_part *part)
{
	struct accounts *accounts = request->context->accounts;
	struct user_info *users;
	size_t count;
	TRY(user_list(&request->op, accounts, part, &users, &count));
	part->after = arena_dup(&ranking->arena, part->last);
	for (const struct user_info *user = users; user < users + count; user++) {
		struct quota_limits inherited;
		TRY(learn_domain(request, ranking,
			slice_from(user->address, slice_find_char(user->address, '@') + 1),
			&inherited));
		const struct quota_limits *used =
			hash_map_find(&ranking->uses, ID_SLICE(user->account));
		struct ranked one = {.address = arena_dup(&ranking->arena, user->address),
			.used = used ? *used : (struct quota_limits){0},
			.limit = quota_in_force(accounts, user->quota, inherited)};
		one.share = MAX_OF(share_of(one.used.bytes, one.limit.bytes),
			share_of(one.used.count, one.limit.count));
		buf_append(&ranking->users, slice_of(&one, sizeof(one)));
	}
	return NULL;
}

static int fullest_first(const void *left, const void *right)
{
	const struct ranked *a = left, *b = right;
	if (a->share < b->share || a->share > b->share)
		return a->share < b->share ? 1 : -1;
	if (a->used.bytes != b->used.bytes)
		return a->used.bytes < b->used.bytes ? 1 : -1;
	return slice_compare(a->address, b->address);
}

static json_t *ranking_json(struct ranking *ranking, size_t limit)
{
	struct ranked *users = (struct ranked *)(void *)ranking->users.ptr;
	size_t count = ranking->users.len / sizeof(*users);
	json_t *list = json_array();
	if (count)
		qsort(users, count, sizeof(*users), fullest_first);
	for (size_t i = 0; i < MIN_OF(count, limit); i++)
		json_array_append_new(list, json_pack("{s:o, s:o, s:o, s:I}", "address",
						    admin_json_text(users[i].address), "used",
						    admin_quota_json(users[i].used), "limit",
						    admin_quota_json(users[i].limit), "percent",
						    (json_int_t)(users[i].share * 100)));
	return json_pack("{s:o}", "users", list);
}

static struct error *list_use(struct admin_request *request)
{
	struct op *op = &request->op;
	struct list_part part = {.domain = admin_argument(request, "domain"),
		.domains = request->caller.domains,
		.limit = PAGE};
	struct ranking ranking = {.users = buf_heap()};
	uint64_t limit = admin_number_argument(request, "limit");
	struct error *err;
	if (!usage_is_wanted())
		return op_fail(op, ERR_INVALID, "this list requires usage.count: yes");
	do {
		struct arena_mark mark = arena_mark(&op->arena);
		err = op_release(op, mark, rank_page(request, &ranking, &part));
	} while (!err && part.has_more);
	if (!err)
		request->answer = ranking_json(&ranking, limit ? limit : RANKED_DEFAULT);
	buf_done(&ranking.users);
	hash_map_done(&ranking.domains);
	hash_map_done(&ranking.uses);
	arena_done(&ranking.arena);
	return err;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/quota", ADMIN_READ, ADMIN_SCOPE_IS_OWN, 200, get_default, "Shows the server's default quota", NULL, NULL, default_fields},
	{"PUT", "v1/quota", ADMIN_ADMIN, ADMIN_SERVER, 204, put_default, "Sets the server's default quota", NULL, admin_quota_fields},
	{"GET", "v1/quota-use", ADMIN_READ, ADMIN_QUERY_DOMAIN, 200, list_use, "Lists users by their quota use", use_query, NULL, use_fields},
	{"GET", "v1/domains/{domain}/quota-cap", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_cap, "Shows the highest quota that the domain's administrators may grant", NULL, NULL, cap_fields},
	{"PUT", "v1/domains/{domain}/quota-cap", ADMIN_ADMIN, ADMIN_SERVER, 204, put_cap, "Sets the highest quota that the domain's administrators may grant", NULL, cap_fields},
};
/* clang-format on */
const struct admin_routes admin_quota_routes = ADMIN_ROUTES(routes);
