/* The commands for tenants. */

#include "programs/holdfastctl/ctl_run.h"

static const struct ctl_column tenant_columns[] = {{"TENANT", "name", CTL_TEXT},
	{"DOMAINS", "domains", CTL_TEXT}, {"USERS", "users", CTL_NUMBER},
	{"MAX USERS", "max_users", CTL_LIMIT}, {"SIZE", "bytes", CTL_SIZE},
	{"SENT TODAY", "sent_today", CTL_NUMBER}, {"MAX A DAY", "daily_recipients", CTL_LIMIT},
	{"SUSPENDED", "suspended", CTL_TEXT}, {"PROBLEMS", "problems", CTL_TEXT}, {0}};

static int require_limit(struct ctl *ctl)
{
	return json_object_size(ctl->body) ? EXIT_SUCCESS
					   : ctl_refuse(ctl, "give --users, --recipients or both");
}

/* clang-format off */
const struct ctl_command ctl_tenant_commands[] = {
	{"tenant", "list", "", {"GET /v1/tenants"},
		"Lists the tenants with their use, limits and problems.",
		"", .list = "tenants", .columns = tenant_columns},
	{"tenant", "show", "NAME", {"GET /v1/tenants/{tenant}"},
		"Shows one tenant.",
		"shop"},
	{"tenant", "add", "NAME{name} DOMAIN{domains}... [--elsewhere{elsewhere}]", {"POST /v1/tenants"},
		"Creates a tenant, or gives further domains to one. Missing domains are added. --elsewhere marks them as hosted elsewhere.",
		"shop shop.example", .done = "The domains belong to the tenant $1."},
	{"tenant", "limit", "NAME [--users N{max_users}] [--recipients RECIPIENTS{daily_recipients}]", {"PUT /v1/tenants/{tenant}/limits"},
		"Limits a tenant's users, and its outside recipients a day. 0 means unlimited.",
		"shop --users 25 --recipients 2000", .prepare = require_limit, .done = "Set the limits of $1."},
	{"tenant", "suspend", "NAME", {"POST /v1/tenants/{tenant}/suspend"},
		"Stops a tenant's logins, and holds its queued and forwarded mail. Its incoming mail still arrives.",
		"shop", .done = "Suspended the tenant $1."},
	{"tenant", "resume", "NAME", {"POST /v1/tenants/{tenant}/resume"},
		"Ends a suspension, and sends the mail that it has held.",
		"shop", .done = "Resumed the tenant $1."},
	{"tenant", "release", "NAME DOMAIN", {"DELETE /v1/tenants/{tenant}/domains/{domain}"},
		"Gives a domain, with its users, back to the operator, and revokes the domain's tokens.",
		"shop shop.example", .done = "The domain $2 belongs to no tenant."},
	{"tenant", "remove", "NAME", {"DELETE /v1/tenants/{tenant}"},
		"Removes a tenant that has no domains, and revokes its tokens.",
		"shop", .done = "Removed the tenant $1."},
	{0},
};
/* clang-format on */
