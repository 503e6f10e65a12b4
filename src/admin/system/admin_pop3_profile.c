/* Lists the routes and tasks that the pop3-multi-dc preset lacks, with the reason for each. */

#include "admin/system/admin_pop3_profile.h"

#include "mail/store/store.h"

#define NO_FOLDERS "an account has only an INBOX, which is read over POP3"
#define NO_HOMES "accounts have no home, and every data centre serves all of them"

/* A route is unsupported if its path has one of these fixed segments. */
static const struct {
	const char *part, *reason;
} unsupported[] = {
	{"folders", NO_FOLDERS},
	{"messages", NO_FOLDERS},
	{"contents", NO_FOLDERS},
	{"exports", NO_FOLDERS},
	{"acl", NO_FOLDERS},
	{"expire", NO_FOLDERS},
	{"mail-searches", NO_FOLDERS},
	{"identities", "there is no JMAP"},
	{"rename", "a maildrop's address is fixed"},
	{"restore-account", NO_FOLDERS},
	{"journal", "an account has no log"},
	{"undo", "an account has no log"},
	{"retention", "deleted mail cannot be restored"},
	{"restore-vault", "deleted mail cannot be restored"},
	{"purge-vault", "deleted mail cannot be restored"},
	{"imports", "mail can only be added over SMTP or LMTP"},
	{"sieve", "Sieve scripts do not run"},
	{"vacation", "Sieve scripts do not run"},
	{"vault", "deleted mail cannot be restored"},
	{"index", "there is no search index"},
	{"uidvalidity", "messages have no UIDs"},
	{"solve", "a maildrop has no derived rows to repair"},
	{"move", NO_HOMES},
	{"drain", NO_HOMES},
	{"failover", NO_HOMES},
	{"rejoin", NO_HOMES},
};

/* Only these kinds of task are allowed. The other kinds only visit mailboxes, so they would report
 * success without doing anything. */
static const char *const task_kinds[] = {
	"check", "repair", "gc", "scrub", "directory", "audit", "tidy", "tidy-force", "reconcile"};

static struct error *refuse(struct admin_request *request, const char *reason)
{
	return op_fail(&request->op, ERR_INVALID,
		"not available with consistency.preset: pop3-multi-dc; %s", reason);
}

static struct error *check_task(struct admin_request *request)
{
	struct slice kind = admin_text_field(request, "kind");
	const char *names = "";
	for (size_t i = 0; i < ARRAY_SIZE(task_kinds); i++) {
		if (slice_equal(kind, slice_from_cstr(task_kinds[i])))
			return NULL;
		names = arena_printf(&request->op.arena, "%s%s %s", names,
			i ? "," : "the available tasks are", task_kinds[i]);
	}
	return refuse(request, names);
}

struct error *admin_check_pop3_profile(struct admin_request *request)
{
	const struct admin_route *route = request->route;
	struct slice rest = slice_from_cstr(route->path), part;
	if (!request->context->store || !mail_store_maildrops(request->context->store))
		return NULL;
	if (strcmp(route->path, "v1/tasks") == 0 && strcmp(route->method, "POST") == 0)
		return check_task(request);
	while (slice_split(&rest, '/', &part))
		for (size_t i = 0; i < ARRAY_SIZE(unsupported); i++)
			if (slice_equal(part, slice_from_cstr(unsupported[i].part)))
				return refuse(request, unsupported[i].reason);
	return NULL;
}
