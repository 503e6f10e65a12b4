/* The commands for tasks and maintenance. */

#include <stdlib.h>

#include "programs/holdfastctl/ctl_run.h"

/* Sets the task's kind in the request, unless `task submit` has given one. The kind is normally the
 * command's name. */
static int name_task(struct ctl *ctl)
{
	bool accepts_loss = ctl_has(ctl, "--accept-loss");
	if (strcmp(json_member_text(ctl->body, "subject"), "all") == 0)
		json_object_del(ctl->body, "subject");
	if (accepts_loss && !json_object_get(ctl->body, "subject"))
		return ctl_refuse(ctl, "--accept-loss requires an address");
	const char *kind = accepts_loss                  ? "accept-loss"
			   : ctl_has(ctl, "--only-copy") ? "gc-only-copy"
							 : ctl->command->group;
	if (!json_object_get(ctl->body, "kind"))
		json_object_set_new(ctl->body, "kind", json_string(kind));
	return EXIT_SUCCESS;
}

static int await_task(struct ctl *ctl)
{
	return ctl_await_task(ctl, ctl->arguments[0]);
}

static const char *find_suspects(const json_t *audit)
{
	return ctl_number_of(audit, "suspect") ? "content is missing; run holdfastctl check" : NULL;
}

static const char *find_refusal(const json_t *collection)
{
	return json_object_get(collection, "refused") ? "no orphans were collected" : NULL;
}

static const char *find_not_renewed(const json_t *account)
{
	return strcmp(json_member_text(account, "outcome"), "renewed") != 0
		       ? "the account was not renewed"
		       : NULL;
}

/* Returns a problem if the page has a damaged account. Accounts of another data centre are no
 * problem, because the same command renews them there. */
static const char *find_damaged(const json_t *page)
{
	const json_t *accounts = json_object_get(page, "accounts");
	for (size_t i = 0; i < json_array_size(accounts); i++)
		if (strcmp(json_member_text(json_array_get(accounts, i), "outcome"), "damaged") ==
			0)
			return "the damaged accounts were not renewed; repeat this after their "
			       "repair";
	return NULL;
}

static const struct ctl_column kind_columns[] = {{"KIND", "kind", CTL_TEXT},
	{"PER ACCOUNT", "account", CTL_TEXT}, {"DESCRIPTION", "help", CTL_TEXT}, {0}};
static const struct ctl_column task_columns[] = {{"TASK", "id", CTL_TEXT},
	{"KIND", "kind", CTL_TEXT}, {"SUBJECT", "subject", CTL_TEXT}, {"STATE", "state", CTL_TEXT},
	{"SINCE", "created_us", CTL_DATE}, {"NODE", "node", CTL_TEXT}, {"ERROR", "error", CTL_TEXT},
	{0}};
static const struct ctl_column checkpoint_columns[] = {{"CHECKPOINT", "id", CTL_TEXT},
	{"TAKEN", "taken_us", CTL_DATE}, {"HELD UNTIL", "held_until_us", CTL_DATE},
	{"FOLDER", "folder", CTL_TEXT}, {0}};
static const struct ctl_column renewal_columns[] = {{"ACCOUNT", "account", CTL_TEXT},
	{"ADDRESS", "address", CTL_TEXT}, {"OUTCOME", "outcome", CTL_TEXT}, {0}};
static const struct ctl_column move_columns[] = {{"USER", "address", CTL_TEXT},
	{"STATE", "state", CTL_TEXT}, {"HERE", "messages", CTL_NUMBER},
	{"OLD SERVER", "total", CTL_NUMBER}, {"SWITCHED", "switched_us", CTL_DATE},
	{"ERROR", "error", CTL_TEXT}, {0}};

/* clang-format off */
const struct ctl_command ctl_task_commands[] = {
	{"check", "", "[ADDRESS|all{subject} [ROWS-PER-SECOND{rate}]]", {"POST /v1/tasks"},
		"Looks for inconsistencies without changing anything, and waits for the result. Exits with 1 if mail is lost, or if something could not be checked.",
		"alice@example.org", .prepare = name_task, .starts_task = true},
	{"repair", "", "[ADDRESS|all{subject} [ROWS-PER-SECOND{rate}]] [--accept-loss]", {"POST /v1/tasks"},
		"Repairs derived data, and waits for the result. With an address, --accept-loss also gives up what is lost (with Cassandra, try nodetool repair --full first): it rebuilds the account from what still exists, even if it is healthy, renews its UIDVALIDITYs, discards its journal, and resets lost Sieve scripts, identities and submission records.",
		"all 2000", .prepare = name_task, .needs_whole_options = true, .starts_task = true},
	{"gc", "", "[all{subject} [ROWS-PER-SECOND{rate}]] [--only-copy]", {"POST /v1/tasks"},
		"Collects content that no message refers to, and waits for the result. --only-copy instead removes purged mail from a full bucket that refuses the store's token; stop every other copy of the store first.",
		"", .prepare = name_task, .needs_whole_options = true, .starts_task = true},
	{"reindex", "", "[SUBJECT|all{subject} [ROWS-PER-SECOND{rate}]]", {"POST /v1/tasks"},
		"Rebuilds the search index, and waits for the result. SUBJECT is ADDRESS, ADDRESS/MAILBOX or ADDRESS/MAILBOX;UID=N.",
		"alice@example.org", .prepare = name_task, .starts_task = true},
	{"task", "kinds", "", {"GET /v1/task-kinds"},
		"Lists the kinds of task.",
		"", .list = "kinds", .columns = kind_columns},
	{"task", "submit", "KIND{kind} [SUBJECT|all{subject} [ROWS-PER-SECOND{rate}]]", {"POST /v1/tasks"},
		"Starts a task and prints its id. Any node may run it, and it resumes after a crash.",
		"reindex alice@example.org",
		.prepare = name_task, .done = "Submitted the task. Follow it with `holdfastctl task await`."},
	{"task", "list", "", {"GET /v1/tasks"},
		"Lists queued, running and finished tasks.",
		"", .list = "tasks", .columns = task_columns},
	{"task", "show", "TASK", {"GET /v1/tasks/{task}"},
		"Shows a task's state, counts, findings and last error.",
		"0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f"},
	{"task", "await", "TASK", {"GET /v1/tasks/{task}"},
		"Waits for a task to finish. Exits with 1 unless it succeeded.",
		"0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f", .run = await_task},
	{"task", "cancel", "TASK", {"POST /v1/tasks/{task}/cancel"},
		"Cancels a task. Work that it has finished is kept.",
		"0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f", .done = "Asked the task to stop."},
	{"task", "dismiss", "TASK", {"DELETE /v1/tasks/{task}"},
		"Takes a failed task off the list. A periodic task then becomes due again.",
		"0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f", .done = "The task is no longer listed."},
	{"index", "status", "ADDRESS", {"GET /v1/users/{address}/index"},
		"Shows the size and progress of a user's search index.",
		"alice@example.org"},
	{"index", "rebuild", "ADDRESS", {"POST /v1/users/{address}/index/rebuild"},
		"Rebuilds a user's search index in the background. Unlike `reindex`, it does not resume after a restart.",
		"alice@example.org", .done = "Started to rebuild the index of $1."},
	{"blobs", "audit", "", {"GET /v1/blobs"},
		"Counts live, deleted and orphaned content, and checks that each message's content exists. It changes nothing, and exits with 1 if content is missing.",
		"", .find_problem = find_suspects},
	{"audit", "", "", {"GET /v1/blobs"}, .find_problem = find_suspects},
	{"blobs", "tidy", "", {"POST /v1/blobs/tidy"},
		"Schedules orphaned content for removal after content.grace. Exits with 1 if that is refused.",
		"", .find_problem = find_refusal},
	{"compact", "", "", {"POST /v1/compact"},
		"Rewrites the RocksDB files so that they no longer contain removed mail.",
		""},
	{"checkpoint", "list", "", {"GET /v1/checkpoints"},
		"Lists the checkpoints.",
		"", .list = "checkpoints", .columns = checkpoint_columns},
	{"checkpoint", "take", "", {"POST /v1/checkpoints"},
		"Creates a checkpoint, which is kept for ten minutes unless it is renewed.",
		""},
	{"checkpoint", "drop", "CHECKPOINT", {"DELETE /v1/checkpoints/{checkpoint}"},
		"Deletes a checkpoint.",
		"CHECKPOINT", .done = "Deleted the checkpoint."},
	{"uidvalidity", "renew", "", {"POST /v1/uidvalidity/renew"},
		"Assigns a new UIDVALIDITY to every mailbox.",
		"", .list = "accounts", .columns = renewal_columns, .find_problem = find_damaged},
	{"uidvalidity", "renew", "ADDRESS", {"POST /v1/users/{address}/uidvalidity/renew"},
		"Does the same for one user.",
		"alice@example.org", .done = "Renewed the UIDVALIDITY values of $1.", .find_problem = find_not_renewed},
	{"move", "", "ADDRESS|DOMAIN [--accept{accept}|--dry-run{dry_run}|--copy-only{copy_only}] [--exclude PATTERN{exclude}]...", {"POST /v1/moves/{who}/run"},
		"Copies a user, or each marked user of a domain, from the old server and switches them over. --accept tolerates the differences that the last attempt listed. --dry-run only reports what would stop the move, also before the users are marked. --copy-only leaves the switch for later. --exclude leaves folders out.",
		"alice@example.org", .defaults = CTL_JSON({"accept": false}), .needs_whole_options = true, .starts_task = true},
	{"move", "mark", "ADDRESS|DOMAIN", {"POST /v1/moves/{who}/mark"},
		"Marks users as living on the old server, so that their logins are proxied and their mail is relayed.",
		"example.org", .starts_task = true},
	{"move", "unmark", "ADDRESS|DOMAIN [--force{?force}]", {"POST /v1/moves/{who}/unmark"},
		"Makes users live here without copying anything, and stops fetching their mail from the old server. A domain with users who have not been moved needs --force.",
		"new-user@example.org", .starts_task = true},
	{"move", "list", "[DOMAIN{domain}]", {"GET /v1/moves"},
		"Lists the marked and moved users with their progress.",
		"example.org", .list = "moves", .columns = move_columns},
	{"move", "show", "ADDRESS", {"GET /v1/moves/{address}"},
		"Shows where a user lives, and all differences of the last move.",
		"alice@example.org"},
	{"move", "finish", "ADDRESS|DOMAIN [--force{?force}]", {"POST /v1/moves/{who}/finish"},
		"Fetches mail from the old server for the last time. For a domain, unknown addresses are no longer relayed. It refuses while mail or addresses that have had mail are left there, unless --force gives them up.",
		"example.org", .starts_task = true},
	{0},
};
/* clang-format on */
