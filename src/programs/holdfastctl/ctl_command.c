/* Joins the command tables of all files into one, and lists the command groups. */

#include <stdio.h>
#include <stdlib.h>

#include "programs/holdfastctl/completion.h"
#include "programs/holdfastctl/ctl_run.h"

/* clang-format off */
const struct ctl_group ctl_groups[] = {
	{"init", "Set up a new server", "Users and mail", .is_common = true},
	{"domain", "Manage the domains that receive mail", .is_common = true},
	{"tenant", "Manage the customers of a provider"},
	{"user", "Manage users, passwords and quotas", .is_common = true},
	{"user-token", "Manage the tokens with which users log in to JMAP"},
	{"app-password", "Manage the passwords of users' devices"},
	{"totp", "Manage a user's two-step login"},
	{"throwaway", "Manage a user's throw-away addresses"},
	{"share", "Give a whole mailbox, such as info@, to colleagues"},
	{"delegate", "Manage who may log in as another user"},
	{"alias", "Manage aliases and groups", .is_common = true},
	{"dkim", "Manage the keys that sign outbound mail"},
	{"sieve", "Manage and test Sieve scripts"},
	{"vacation", "Manage a user's out-of-office reply", .is_common = true},
	{"rules", "List and test the administrator's mail rules"},
	{"drop-list", "Deny senders for the server, a domain or a user"},
	{"allow-list", "Exempt senders from the spam verdict"},
	{"dlp", "Manage a domain's data loss prevention patterns"},
	{"extension", "Call the admin routes of Lua scripts"},
	{"forward", "Forward a user's mail", .is_common = true},
	{"domain-alias", "Make one domain an alias of another"},
	{"pattern", "Map addresses by regular expression"},
	{"address", "Show how an address resolves"},
	{"folder", "List, create, empty and delete a user's mailboxes", .is_common = true},
	{"acl", "Share a user's mailboxes", .is_common = true},
	{"identity", "Manage the names and signatures that a user sends with"},
	{"quota", "Set the default quota and caps, and list users by quota use", .is_common = true},
	{"test-mail", "Send a test mail"},
	{"find-mail", "Find out what happened to a message", .is_common = true},
	{"mail", "Search all mailboxes, and recall or export the hits"},
	{"queue", "Inspect and manage the mail queue", .is_common = true},
	{"repository", "Inspect and release quarantined and failed mail", .is_common = true},
	{"session", "List and disconnect client sessions"},
	{"vault", "Search, restore and purge deleted mail", .is_common = true},
	{"journal", "Show who changed what in an account"},
	{"undo", "Take back changes of an account", .is_common = true},
	{"retention", "Set expiry rules and legal holds"},
	{"usage", "Show storage use per domain"},
	{"token", "Manage tokens for the admin API"},
	{"status", "Show the node's version, engine and readiness", "Monitoring", .is_common = true},
	{"health", "List problems that need attention", .is_common = true},
	{"config", "Show and search the settings", .is_common = true},
	{"certificate", "Show which names the certificates cover"},
	{"alive", "Check that the server process responds"},
	{"ready", "Check that the node can accept mail"},
	{"overview", "Show the figures of the web page's first screen"},
	{"history", "Show recent throughput and latency"},
	{"metrics", "Print Prometheus metrics"},
	{"trace", "Show what happened to one message"},
	{"nodes", "List the nodes of the cluster"},
	{"bus", "Show the RabbitMQ connection"},
	{"consumer", "Show the backlog of webhooks and other consumers"},
	{"dead-letter", "Inspect and retry events that failed permanently"},
	{"check", "Look for inconsistencies without changing anything", "Maintenance", .is_common = true},
	{"repair", "Repair derived data"},
	{"gc", "Remove content that no message refers to"},
	{"reindex", "Rebuild the search index"},
	{"task", "Start, follow and cancel background tasks", .is_common = true},
	{"index", "Show or rebuild one user's search index"},
	{"blobs", "Audit stored content and collect orphans"},
	{"suspects", "Release mail that was set aside after crashes"},
	{"compact", "Compact the embedded database"},
	{"backup", "Create, list, verify and delete backups", "Backup and migration", .is_common = true},
	{"restore", "Restore a backup into an empty store", .is_common = true},
	{"restore-account", "Restore one user's mail from a backup", .is_common = true},
	{"checkpoint", "Manage the snapshots that backups copy from"},
	{"uidvalidity", "Assign new UIDVALIDITY values after a rollback"},
	{"clock", "Resume pruning and erasure after a jump of the clock"},
	{"salvage", "Open a data directory with a corrupt write-ahead log"},
	{"convert", "Convert the configuration of Apache James"},
	{"move", "Move users from a running mail server"},
	{"import", "Import mail from Maildir, mbox or an IMAP server", .is_common = true},
	{"export", "Export mail to Maildir, mbox or an IMAP server"},
	{"schema", "Create, check and upgrade the tables in Cassandra or PostgreSQL", "Clusters"},
	{"store", "Move the rows or the content to other stores"},
	{"consistency", "Show and pin consistency levels"},
	{"dc", "Show, drain and fail over data centres"},
	{"uncertain", "Inspect writes whose outcome is unknown"},
	{"openapi", "Print the OpenAPI description of the admin API", "Other"},
	{"requests", "List the API requests that each command makes"},
	{"completion", "Print a shell completion script"},
	{"help", "Show help"},
	{0},
};
/* clang-format on */

static int print_requests(struct ctl *ctl)
{
	for (struct ctl_cursor at = {0}; ctl_next_command(&at, NULL, NULL);)
		for (size_t i = 0; i < CTL_ROUTES_MAX && at.command->routes[i]; i++)
			printf("%s %s%s%s\n", at.command->routes[i], at.command->group,
				*at.command->verb ? " " : "", at.command->verb);
	return EXIT_SUCCESS;
}

/* clang-format off */
static const struct ctl_command ctl_own_commands[] = {
	{"requests", "", "", {0},
		"Lists the API requests that each command makes.",
		"", .run = print_requests},
	{"completion", "", "bash|zsh", {0},
		"Prints a completion script for the shell.",
		"bash > /etc/bash_completion.d/holdfastctl", .run = completion_print},
	{"help", "", "[COMMAND|WORD|commands|all]", {0},
		"Shows the help of one command or group, a list of all groups, or the help of all commands. Any other word is searched for in the commands and settings.",
		"user add"},
	{0},
};
/* clang-format on */

extern const struct ctl_command ctl_account_commands[], ctl_folder_commands[],
	ctl_address_commands[], ctl_task_commands[], ctl_node_commands[], ctl_init_commands[],
	ctl_dkim_commands[], ctl_dns_commands[], ctl_letter_commands[], ctl_queue_commands[],
	ctl_mail_search_commands[], ctl_repository_commands[], ctl_rule_commands[],
	ctl_sieve_commands[], ctl_sieve_trial_commands[], ctl_undo_commands[],
	ctl_user_file_commands[], ctl_james_commands[], ctl_vault_commands[],
	ctl_backup_run_commands[], ctl_backup_commands[], ctl_restore_account_commands[],
	ctl_data_centre_commands[], ctl_schema_commands[], ctl_salvage_commands[],
	ctl_export_commands[], ctl_import_commands[], ctl_imap_commands[], ctl_convert_commands[],
	ctl_tenant_commands[], ctl_store_commands[], ctl_config_commands[];

static const struct ctl_command *const tables[] = {ctl_account_commands, ctl_folder_commands,
	ctl_address_commands, ctl_task_commands, ctl_node_commands, ctl_init_commands,
	ctl_dkim_commands, ctl_dns_commands, ctl_letter_commands, ctl_queue_commands,
	ctl_mail_search_commands, ctl_repository_commands, ctl_rule_commands, ctl_sieve_commands,
	ctl_sieve_trial_commands, ctl_undo_commands, ctl_user_file_commands, ctl_james_commands,
	ctl_vault_commands, ctl_backup_run_commands, ctl_backup_commands,
	ctl_restore_account_commands, ctl_data_centre_commands, ctl_schema_commands,
	ctl_salvage_commands, ctl_export_commands, ctl_import_commands, ctl_imap_commands,
	ctl_tenant_commands, ctl_convert_commands, ctl_store_commands, ctl_config_commands,
	ctl_own_commands};

bool ctl_next_command(struct ctl_cursor *cursor, const char *group, const char *verb)
{
	for (; cursor->table < ARRAY_SIZE(tables); cursor->table++, cursor->command = NULL) {
		cursor->command = cursor->command ? cursor->command + 1 : tables[cursor->table];
		for (; cursor->command->group; cursor->command++)
			if ((!group || strcmp(cursor->command->group, group) == 0) &&
				(!verb || strcmp(cursor->command->verb, verb) == 0))
				return true;
	}
	return false;
}

bool ctl_command_exists(const char *group, const char *verb)
{
	return ctl_next_command(&(struct ctl_cursor){0}, group, verb);
}
