/* The commands for folders, their ACLs and their expiry. */

#include "programs/holdfastctl/ctl_run.h"

static const struct ctl_column folder_columns[] = {{"FOLDER", "path", CTL_TEXT},
	{"MESSAGES", "messages", CTL_NUMBER}, {"UNSEEN", "unseen", CTL_NUMBER},
	{"SIZE", "bytes", CTL_SIZE}, {"SUBSCRIBED", "subscribed", CTL_TEXT}, {0}};
static const struct ctl_column acl_columns[] = {
	{"IDENTIFIER", "identifier", CTL_TEXT}, {"RIGHTS", "rights", CTL_TEXT}, {0}};
static const struct ctl_column retention_columns[] = {{"SCOPE", "scope", CTL_TEXT},
	{"HOLD", "hold", CTL_TEXT}, {"RULES", "summary", CTL_TEXT}, {0}};

/* clang-format off */
const struct ctl_command ctl_folder_commands[] = {
	{"folder", "list", "ADDRESS", {"GET /v1/users/{address}/folders"},
		"Lists a user's mailboxes with message counts and sizes.",
		"alice@example.org", .list = "folders", .columns = folder_columns},
	{"folder", "add", "ADDRESS PATH{path}", {"POST /v1/users/{address}/folders"},
		"Creates a mailbox and subscribes to it.",
		"alice@example.org Archive/2026", .done = "Created the folder $2."},
	{"folder", "subscribe-all", "ADDRESS", {"POST /v1/users/{address}/subscribe-all"},
		"Subscribes a user to all of the user's own mailboxes.",
		"alice@example.org", .done = "$1 is subscribed to all folders."},
	{"folder", "remove", "ADDRESS PATH{path}", {"DELETE /v1/users/{address}/folders"},
		"Deletes a mailbox and its mail.",
		"alice@example.org Archive/2026", .done = "Deleted the folder $2."},
	{"folder", "empty", "ADDRESS PATH{mailbox}", {"DELETE /v1/users/{address}/messages"},
		"Deletes all mail in a mailbox.",
		"alice@example.org Trash", .done = "Emptied the folder $2."},
	{"folder", "expire", "ADDRESS PATH{mailbox} AGE{older_than_s}", {"POST /v1/users/{address}/expire"},
		"Deletes the mail that has been in a mailbox for AGE, in days or with a unit. PATH may be a special use, written with a backslash.",
		"alice@example.org Trash 30d", .unit_ms = CTL_DAY_MS, .starts_task = true},
	{"folder", "expire-all", "PATH{mailbox} AGE{older_than_s}", {"POST /v1/expire"},
		"Does the same for every user.",
		"Junk 2w", .unit_ms = CTL_DAY_MS, .starts_task = true},
	{"acl", "list", "ADDRESS PATH{mailbox}", {"GET /v1/users/{address}/acl"},
		"Shows the ACL of a mailbox.",
		"alice@example.org Projects", .list = "entries", .columns = acl_columns},
	{"acl", "set", "ADDRESS PATH{?mailbox} IDENTIFIER{identifier} RIGHTS{rights}", {"PUT /v1/users/{address}/acl"},
		"Sets the rights of a user, a $group or anyone: read, write, full, or letters of lrswipkxtea.",
		"alice@example.org Projects bob@example.org read", .done = "Set the rights of $3 on $2 to $4."},
	{"acl", "remove", "ADDRESS PATH{?mailbox} IDENTIFIER{identifier}", {"PUT /v1/users/{address}/acl"},
		"Removes an entry from the ACL.",
		"alice@example.org Projects bob@example.org",
		.defaults = CTL_JSON({"rights": ""}), .done = "Removed $3 from the ACL of $2."},
	{"retention", "list", "", {"GET /v1/retention"},
		"Lists every scope that has expiry rules or a legal hold.",
		"", .list = "scopes", .columns = retention_columns},
	{"retention", "show", "SCOPE", {"GET /v1/retention/{scope}"},
		"Shows the expiry rules and the legal hold of a SCOPE: all, a domain, an address, or the id of an account.",
		"example.org"},
	{"retention", "expire", "SCOPE FOLDER{mailbox} AGE|never{older_than_s}", {"PUT /v1/retention/{scope}/rules"},
		"Deletes mail daily that has been in FOLDER for AGE days. FOLDER is a path or a special use. A narrower scope overrides a wider one.",
		"all '\\Trash' 30", .unit_ms = CTL_DAY_MS, .done = "Set the expiry rule of $2 for $1."},
	{"retention", "remove", "SCOPE FOLDER{mailbox}", {"DELETE /v1/retention/{scope}/rules"},
		"Removes an expiry rule.",
		"all '\\Trash'", .done = "Removed the expiry rule of $2 for $1."},
	{"retention", "hold", "SCOPE", {"PUT /v1/retention/{scope}/hold"},
		"Sets a legal hold: nothing leaves the vault by purge, expiry or the removal of the user.",
		"alice@example.org", .done = "Set a legal hold on $1."},
	{"retention", "release", "SCOPE", {"DELETE /v1/retention/{scope}/hold"},
		"Releases the legal hold that is set on this scope.",
		"alice@example.org", .done = "Released the legal hold on $1."},
	{0},
};
/* clang-format on */
