/* The commands for tenants. */

#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/users/ctl_lifecycle_print.h"

static const struct ctl_column tenant_columns[] = {{"TENANT", "name", CTL_TEXT},
	{"DOMAINS", "domains", CTL_TEXT}, {"USERS", "users", CTL_NUMBER},
	{"MAX USERS", "max_users", CTL_LIMIT}, {"SIZE", "bytes", CTL_SIZE},
	{"SENT TODAY", "sent_today", CTL_NUMBER}, {"MAX A DAY", "daily_recipients", CTL_LIMIT},
	{"SUSPENDED", "suspended", CTL_TEXT}, {"PROBLEMS", "problems", CTL_TEXT}, {0}};

static int require_limit(struct ctl *ctl)
{
	return json_object_size(ctl->body) ? EXIT_SUCCESS
					   : ctl_refuse(ctl, "give at least one limit");
}

static int purge(struct ctl *ctl)
{
	json_auto_t *totals = json_pack("{s:[]}", "steps");
	const int code = ctl_add_up(ctl, NULL, totals);
	if (code)
		return code;
	json_object_set_new(totals, "done", json_boolean(!ctl_has(ctl, "--dry-run")));
	ctl_print(ctl, totals);
	return EXIT_SUCCESS;
}

/* clang-format off */
const struct ctl_command ctl_tenant_commands[] = {
	{"tenant", "list", "", {"GET /v1/tenants"},
		"Lists the tenants with their use, limits and problems.",
		"", .list = "tenants", .columns = tenant_columns},
	{"tenant", "show", "NAME", {"GET /v1/tenants/{tenant}"},
		"Shows one tenant.",
		"shop"},
	{"tenant", "add", "NAME{name} DOMAIN{domains}... [--elsewhere{elsewhere}] [--take-over{take_over}] [--keep-access{keep_access}]", {"POST /v1/tenants"},
		"Creates a tenant, or gives further domains to one. Missing domains are added. --elsewhere marks them as hosted elsewhere. The server's name, the domain of server.operator and a domain with users, aliases, patterns or a domain alias need --take-over. If another tenant has released a domain, its users are locked down and its expiry rules are removed, unless --keep-access is given.",
		"shop shop.example", .done = "The domains belong to the tenant $1."},
	{"tenant", "limit", "NAME [--users N{max_users}] [--recipients RECIPIENTS{daily_recipients}] [--quota-cap BYTES{cap_bytes}] [--message-cap MESSAGES{cap_count}] [--route ROUTE{route}]", {"PUT /v1/tenants/{tenant}/limits"},
		"Limits a tenant's users, its outside recipients a day, and the quotas that it may grant; 0 means unlimited. --route sends its mail by that route; '' ends that.",
		"shop --users 25 --recipients 2000", .allows_empty = true, .prepare = require_limit, .done = "Set the limits of $1."},
	{"tenant", "suspend", "NAME", {"POST /v1/tenants/{tenant}/suspend"},
		"Stops a tenant's logins, and holds its queued and forwarded mail. Its incoming mail still arrives.",
		"shop", .done = "Suspended the tenant $1."},
	{"tenant", "resume", "NAME", {"POST /v1/tenants/{tenant}/resume"},
		"Ends a suspension, and sends the mail that it has held.",
		"shop", .done = "Resumed the tenant $1."},
	{"tenant", "release", "NAME DOMAIN", {"DELETE /v1/tenants/{tenant}/domains/{domain}"},
		"Gives a domain, with its users, back to the operator, and revokes the domain's tokens. It ends the domain's links with the tenant's other domains, and prints how to recreate each. The users' credentials and scripts, and expiry rules, stay in force until the domain goes to another tenant.",
		"shop shop.example", .print = ctl_print_ended_links, .done = "The domain $2 belongs to no tenant."},
	{"tenant", "remove", "NAME", {"DELETE /v1/tenants/{tenant}"},
		"Removes a tenant that has no domains, and revokes its tokens.",
		"shop", .done = "Removed the tenant $1."},
	{"tenant", "remove", "NAME --everything [--dry-run{preview}]", {"POST /v1/tenants/{tenant}/purge"},
		"Removes a tenant with its users, their mail, its aliases and its domains, and lists the steps. It refuses while a legal hold covers any of them.",
		"shop --everything --dry-run", .defaults = CTL_JSON({"preview": false}), .needs_whole_options = true, .run = purge, .print = ctl_print_steps},
	{"tenant", "add-admin", "NAME ADDRESS", {"PUT /v1/tenants/{tenant}/administrators/{address}"},
		"Lets a user of the tenant sign in to the console with their password and a code, and manage the tenant there.",
		"shop ann@shop.example", .done = "$2 administers the tenant $1."},
	{"tenant", "remove-admin", "NAME ADDRESS", {"DELETE /v1/tenants/{tenant}/administrators/{address}"},
		"Ends a user's right to administer the tenant.",
		"shop ann@shop.example", .done = "$2 no longer administers the tenant $1."},
	{0},
};
/* clang-format on */
