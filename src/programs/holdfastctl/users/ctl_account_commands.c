/* The commands for users, their credentials and their quotas. Each row of the table at the end maps
 * a command's arguments to requests of the admin API. The functions before the table prepare a
 * request or print a response for the few commands that need more. */

#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>

#include "programs/holdfastctl/ctl_password.h"
#include "programs/holdfastctl/ctl_qr_code.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/users/ctl_lifecycle_print.h"

static int add_password(struct ctl *ctl)
{
	char password[CTL_PASSWORD_SIZE];
	if (!ctl_read_password(password, true))
		return EX_USAGE;
	json_object_set_new(ctl->body, "password", json_string(password));
	explicit_bzero(password, sizeof(password));
	return EXIT_SUCCESS;
}

/* Removes "days" from the request if it is 0, because a token without that field never expires. */
static int omit_zero_days(struct ctl *ctl)
{
	if (!ctl_number_of(ctl->body, "days"))
		json_object_del(ctl->body, "days");
	return EXIT_SUCCESS;
}

static int choose_new_mail(struct ctl *ctl)
{
	const char *choice = ctl_has(ctl, "--forward") ? "forward" : "keep";
	json_object_set_new(
		ctl->body, "new_mail", json_string(ctl_has(ctl, "--refuse") ? "refuse" : choice));
	return EXIT_SUCCESS;
}

static void print_summary(json_t *answer)
{
	static const struct ctl_column columns[] = {
		{"KIND", "kind", CTL_TEXT}, {"WAY IN OR OUT", "text", CTL_TEXT}, {0}};
	json_auto_t *ways = json_incref(json_object_get(answer, "ways"));
	json_object_del(answer, "ways");
	ctl_print_fields(answer);
	if (json_array_size(ways)) {
		putchar('\n');
		ctl_print_table(ways, columns);
	}
}

static int set_one_limit(struct ctl *ctl)
{
	AUTO_REPLY(user);
	if (!json_object_size(ctl->body))
		return ctl_refuse(ctl, "give a size, --messages or both");
	const int code = ctl_call(ctl, 1, NULL, &user);
	if (code)
		return code;
	json_object_update_missing(ctl->body, json_object_get(user.json, "quota"));
	return ctl_run_request(ctl);
}

static const struct ctl_column share_columns[] = {{"USER OR GROUP", "grantee", CTL_TEXT},
	{"ACCESS", "access", CTL_TEXT}, {"MAY SEND", "send_as", CTL_TEXT}, {0}};
static const struct ctl_column user_columns[] = {{"USER", "address", CTL_TEXT},
	{"ENABLED", "enabled", CTL_TEXT}, {"QUOTA", "quota.bytes", CTL_SIZE_LIMIT},
	{"MAX MESSAGES", "quota.count", CTL_LIMIT}, {"SINCE", "created_us", CTL_DATE}, {0}};
static const struct ctl_column quarantine_columns[] = {{"MAIL", "id", CTL_TEXT},
	{"STORED", "stored_us", CTL_DATE}, {"SENDER", "sender", CTL_TEXT},
	{"SUBJECT", "subject", CTL_TEXT}, {0}};
static const struct ctl_column scheduled_columns[] = {{"MAIL", "id", CTL_TEXT},
	{"SEND AT", "send_us", CTL_DATE}, {"RECIPIENTS", "recipients", CTL_TEXT},
	{"SUBJECT", "subject", CTL_TEXT}, {0}};
static const struct ctl_column throwaway_columns[] = {{"ADDRESS", "address", CTL_TEXT},
	{"OPEN", "open", CTL_TEXT}, {"SINCE", "created_us", CTL_DATE}, {"NOTE", "note", CTL_TEXT},
	{0}};
static const struct ctl_column user_token_columns[] = {{"TOKEN", "id", CTL_TEXT},
	{"NAME", "name", CTL_TEXT}, {"SINCE", "created_us", CTL_DATE},
	{"UNTIL", "expires_us", CTL_DATE}, {0}};
static const struct ctl_column app_password_columns[] = {{"ID", "id", CTL_TEXT},
	{"NAME", "name", CTL_TEXT}, {"SINCE", "created_us", CTL_DATE},
	{"UNTIL", "expires_us", CTL_DATE}, {0}};
static const struct ctl_column delegate_columns[] = {
	{"DELEGATE", "address", CTL_TEXT}, {"SINCE", "created_us", CTL_DATE}, {0}};
static const struct ctl_column identity_columns[] = {{"IDENTITY", "id", CTL_TEXT},
	{"EMAIL", "email", CTL_TEXT}, {"NAME", "name", CTL_TEXT}, {"DEFAULT", "default", CTL_TEXT},
	{0}};
static const struct ctl_column use_columns[] = {{"USER", "address", CTL_TEXT},
	{"PERCENT", "percent", CTL_NUMBER}, {"SIZE", "used.bytes", CTL_SIZE},
	{"QUOTA", "limit.bytes", CTL_SIZE_LIMIT}, {"MESSAGES", "used.count", CTL_NUMBER},
	{"MAX MESSAGES", "limit.count", CTL_LIMIT}, {0}};
static const struct ctl_column usage_columns[] = {{"DOMAIN", "domain", CTL_TEXT},
	{"ACCOUNTS", "accounts", CTL_NUMBER}, {"MESSAGES", "messages", CTL_NUMBER},
	{"SIZE", "bytes", CTL_SIZE}, {0}};
static const struct ctl_column session_columns[] = {{"SESSION", "session", CTL_NUMBER},
	{"PROTOCOL", "protocol", CTL_TEXT}, {"PEER", "peer", CTL_TEXT}, {"TLS", "tls", CTL_TEXT},
	{"USER", "address", CTL_TEXT}, {"SINCE", "since_us", CTL_DATE}, {0}};
static const struct ctl_column lock_columns[] = {{"CLIENT", "client_address", CTL_TEXT},
	{"LIMIT", "limit", CTL_TEXT}, {"SECONDS LEFT", "seconds", CTL_NUMBER}, {0}};
static const struct ctl_column token_columns[] = {{"TOKEN", "id", CTL_TEXT},
	{"NAME", "name", CTL_TEXT}, {"ROLE", "role", CTL_TEXT}, {"DOMAIN", "domain", CTL_TEXT},
	{"SINCE", "created_us", CTL_DATE}, {"UNTIL", "expires_us", CTL_DATE},
	{"LAST USED", "used_us", CTL_DATE},
	{"MADE BY", "made_by", CTL_TEXT, .is_for_terminal = true},
	{"TENANT", "tenant", CTL_TEXT, .is_for_terminal = true}, {0}};

/* clang-format off */
const struct ctl_command ctl_account_commands[] = {
	{"user", "list", "[DOMAIN{domain}] [--name TEXT{name}]", {"GET /v1/users"},
		"Lists users and their own quotas.",
		"example.org", .list = "users", .columns = user_columns},
	{"user", "show", "ADDRESS", {"GET /v1/users/{address}"},
		"Shows a user's account id, storage use and effective quota.",
		"alice@example.org"},
	{"user", "add", "ADDRESS{address}", {"POST /v1/users"},
		"Creates a user. The password is prompted for, or read from standard input.",
		"alice@example.org", .prepare = add_password, .done = "Created the user $1."},
	{"user", "invite", "ADDRESS{address} [--to ADDRESS{to}] [--days N{days}]", {"POST /v1/invitations"},
		"Prints a link, or mails it to another address. It works once, and lets the user choose a password and set up two-step login. A missing user is created.",
		"alice@example.org --to alice@example.net"},
	{"user", "uninvite", "ADDRESS", {"DELETE /v1/users/{address}/invitation"},
		"Revokes a user's invitation.",
		"alice@example.org", .done = "$1 has no invitation now."},
	{"user", "recovery-address", "ADDRESS", {"GET /v1/users/{address}/recovery-address"},
		"Shows where the link for a forgotten password goes. Only the user can set it.",
		"alice@example.org"},
	{"user", "remove-recovery-address", "ADDRESS", {"DELETE /v1/users/{address}/recovery-address"},
		"Removes a user's recovery address.",
		"alice@example.org", .done = "$1 has no recovery address now."},
	{"user", "remove", "ADDRESS", {"DELETE /v1/users/{address}"},
		"Deletes a user, ends the user's sessions, and removes the user from groups and ACLs. The mail stays in the vault under the account id that is printed.",
		"alice@example.org", .done = "Removed the user $1."},
	{"user", "delete-data", "ADDRESS", {"POST /v1/users/{address}/delete-data"},
		"Removes all that `user remove` would, but the user stays with an empty account, and keeps the password and quota.",
		"alice@example.org", .done = "Deleted the data of $1."},
	{"user", "password", "ADDRESS", {"PUT /v1/users/{address}/password"},
		"Changes a password, or resets a forgotten one, and ends the user's sessions. The password is prompted for, or read from standard input.",
		"alice@example.org", .prepare = add_password, .done = "Changed the password of $1."},
	{"user", "verify", "ADDRESS", {"POST /v1/users/{address}/verify"},
		"Verifies a password, and fails if the user cannot log in with it. The password is prompted for, or read from standard input.",
		"alice@example.org", .prepare = add_password, .done = "The password of $1 is correct."},
	{"user", "use-ldap", "ADDRESS", {"PUT /v1/users/{address}/password"},
		"Deletes a local user's password and ends the user's sessions. The user keeps the mail, and logs in through LDAP from now on. For an LDAP user, it binds the account to the entry that has the address now.",
		"alice@example.org", .defaults = CTL_JSON({"password_hash": "{LDAP}"}), .done = "$1 now logs in through LDAP."},
	{"user", "rename", "OLD NEW{to}", {"POST /v1/users/{address}/rename"},
		"Gives a user a new address and closes the user's sessions. The old address becomes an alias.",
		"alice@example.org alice.smith@example.org", .done = "Renamed $1 to $2."},
	{"user", "quota", "ADDRESS BYTES{bytes} MESSAGES{count}", {"PUT /v1/users/{address}/quota"},
		"Sets a user's quota, which overrides the domain's. BYTES may have a unit. 0 uses the domain's.",
		"alice@example.org 2G 100000", .done = "Set the quota of $1."},
	{"user", "quota", "ADDRESS [BYTES{bytes}] [--messages MESSAGES{count}]", {"PUT /v1/users/{address}/quota", "GET /v1/users/{address}"},
		"Sets one of these limits, and keeps the other.",
		"alice@example.org 2G", .run = set_one_limit, .done = "Set the quota of $1."},
	{"user", "disconnect", "ADDRESS", {"DELETE /v1/users/{address}/sessions"},
		"Closes a user's sessions on all nodes. The user can log in again.",
		"alice@example.org", .done = "Closed the sessions of $1."},
	{"user", "archive", "ADDRESS", {"POST /v1/users/{address}/archive"},
		"Writes a user's mail to a ZIP file in export.directory, in James's format.",
		"alice@example.org", .starts_task = true},
	{"user", "locks", "ADDRESS", {"GET /v1/users/{address}/locks"},
		"Lists the client addresses from which this node refuses a user after too many wrong passwords.",
		"alice@example.org", .list = "locks", .columns = lock_columns},
	{"user", "unlock", "ADDRESS [--client IP{client_address}]", {"DELETE /v1/users/{address}/locks"},
		"Forgets the wrong passwords for a user on every node. With --client, the failures of others no longer keep the user out at that address.",
		"alice@example.org --client 192.0.2.7", .done = "Unlocked $1."},
	{"user", "sending-limit", "ADDRESS", {"GET /v1/users/{address}/sending-limit"},
		"Shows how many recipients a user may send to in a day, with today's count.",
		"alice@example.org"},
	{"user", "sending-limit", "ADDRESS RECIPIENTS{recipients}", {"PUT /v1/users/{address}/sending-limit"},
		"Sets that limit. 0 uses the domain's.",
		"alice@example.org 5000", .done = "Set the sending limit of $1."},
	{"user", "brake", "ADDRESS", {"GET /v1/users/{address}/brake"},
		"Shows whether the brake on stolen passwords holds a login's mail, and why.",
		"alice@example.org"},
	{"user", "release", "ADDRESS", {"DELETE /v1/users/{address}/brake"},
		"Releases the mail that the brake holds, and exempts the login for a day. Other holds stay.",
		"alice@example.org", .done = "The brake does not hold the mail of $1 any more."},
	{"user", "send-as", "ADDRESS", {"GET /v1/users/{address}/send-as"},
		"Shows the domains whose addresses a user may all send as.",
		"tickets@example.org"},
	{"user", "send-as", "ADDRESS DOMAIN{domains}...", {"PUT /v1/users/{address}/send-as"},
		"Lets an application's login send as any address of these domains, and of no others. It gives no access to mail.",
		"tickets@example.org example.org", .done = "$1 may now send as any address of these domains."},
	{"user", "send-as", "ADDRESS --clear", {"PUT /v1/users/{address}/send-as"},
		"Ends that right.",
		"tickets@example.org --clear", .defaults = CTL_JSON({"domains": []}), .done = "$1 no longer sends for a whole domain."},
	{"user", "phone", "ADDRESS [NAME{name}]", {"POST /v1/users/{address}/phones"},
		"Creates an app password, and prints a QR code that sets up a phone with it.",
		"alice@example.org 'Work phone'", .defaults = CTL_JSON({"name": "Phone"}), .print = ctl_print_with_qr_code},
	{"user", "summary", "ADDRESS", {"GET /v1/users/{address}/summary"},
		"Shows a user's last logins, every way into the account, its groups, and where its mail goes.",
		"alice@example.org", .print = print_summary},
	{"user", "quarantine", "ADDRESS", {"GET /v1/users/{address}/quarantine"},
		"Lists the quarantined mail for a user.",
		"alice@example.org", .list = "mails", .columns = quarantine_columns},
	{"user", "release-spam", "ADDRESS MAIL", {"POST /v1/users/{address}/quarantine/{mail}/release"},
		"Releases a user's own copy of a mail that was quarantined as spam. Virus filters and rules still apply.",
		"alice@example.org 0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f", .done = "Released the mail."},
	{"user", "scheduled", "ADDRESS", {"GET /v1/users/{address}/scheduled"},
		"Lists the mail that a user has scheduled.",
		"alice@example.org", .list = "mails", .columns = scheduled_columns},
	{"user", "cancel-scheduled", "ADDRESS MAIL", {"DELETE /v1/users/{address}/scheduled/{mail}"},
		"Cancels a mail that a user has scheduled.",
		"alice@example.org 0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f", .done = "Cancelled the mail."},
	{"user", "leave", "ADDRESS [--forward ADDRESS{forward_to}|--refuse] [--share-with ADDRESS{colleague}] [--access read|write|full{access}] [--dry-run{preview}]",
		{"POST /v1/users/{address}/leave"},
		"Ends a user's access, and lists the steps. New mail stays in the mailbox unless it is forwarded or refused; only mail that stays gets an out-of-office reply. --share-with gives a colleague all folders.",
		"alice@example.org --forward bob@example.org --share-with bob@example.org --dry-run",
		.defaults = CTL_JSON({"preview": false}), .prepare = choose_new_mail, .print = ctl_print_steps},
	{"user", "lockdown", "ADDRESS [--keep-shares{keep_shares}] [--dry-run{preview}]", {"POST /v1/users/{address}/lockdown"},
		"After a stolen password: disables the user, ends every way in, holds the queued mail, and stops forwards and scripts. It lists the steps. --keep-shares leaves the ACLs of the user's folders, and the rights that the user has given in other users' folders.",
		"alice@example.org --dry-run", .print = ctl_print_steps},
	{"user", "confirm-rights", "ADDRESS", {"POST /v1/users/{address}/confirm-rights"},
		"Lets admin.users and auth.administrators apply to a user whose address had another owner before.",
		"alice@example.org", .done = "$1 now has the rights that the settings give this address."},
	{"user", "enable", "ADDRESS", {"POST /v1/users/{address}/enable"},
		"Allows a user to log in again, and undoes what disabling did to their mail. For a leaver, it also ends the forward and the colleague's access.",
		"alice@example.org", .done = "Enabled $1."},
	{"user", "disable", "ADDRESS", {"POST /v1/users/{address}/disable"},
		"Blocks logins and ends the user's sessions. Mail is still delivered. It also holds their queued mail and suspends their forwards and redirects to other domains.",
		"alice@example.org", .done = "Disabled $1."},
	{"user", "move", "ADDRESS DC{to}", {"POST /v1/users/{address}/move"},
		"Moves an account's home to another data centre. Open sessions continue. Every data centre must be in and answer.",
		"alice@example.org dc2", .done = "Moved $1 to $2."},
	{"user", "solve", "ADDRESS", {"POST /v1/users/{address}/solve"},
		"Repairs one account's derived data within this request. Prefer `repair`, which runs as a task.",
		"alice@example.org"},
	{"user-token", "list", "ADDRESS", {"GET /v1/users/{address}/tokens"},
		"Lists a user's tokens.",
		"alice@example.org", .list = "tokens", .columns = user_token_columns},
	{"user-token", "create", "ADDRESS NAME{name} [DAYS{days}]", {"POST /v1/users/{address}/tokens"},
		"Creates a Bearer token for JMAP and prints it once. Without DAYS it never expires.",
		"alice@example.org phone 365", .prepare = omit_zero_days},
	{"user-token", "revoke", "ADDRESS TOKEN", {"DELETE /v1/users/{address}/tokens/{token}"},
		"Revokes the token with the id that `user-token list` shows, and closes the user's sessions.",
		"alice@example.org 0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f", .done = "Revoked the token."},
	{"app-password", "list", "ADDRESS", {"GET /v1/users/{address}/app-passwords"},
		"Lists a user's app passwords.",
		"alice@example.org", .list = "app_passwords", .columns = app_password_columns},
	{"app-password", "create", "ADDRESS NAME{name} [DAYS{days}] [--only PROTOCOL{protocols}]...", {"POST /v1/users/{address}/app-passwords"},
		"Creates an app password and prints it once. Without DAYS it never expires. --only limits it to imap, pop3, smtp, managesieve or jmap.",
		"alice@example.org phone 365", .prepare = omit_zero_days},
	{"app-password", "revoke", "ADDRESS ID", {"DELETE /v1/users/{address}/app-passwords/{app_password}"},
		"Revokes the app password with the id that `app-password list` shows, and closes the user's sessions.",
		"alice@example.org 0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f", .done = "Revoked the app password."},
	{"totp", "show", "ADDRESS", {"GET /v1/users/{address}/totp"},
		"Shows whether a user has two-step login.",
		"alice@example.org"},
	{"totp", "policy", "DOMAIN", {"GET /v1/domains/{domain}/two-step"},
		"Shows whether a domain requires two-step login.",
		"example.org"},
	{"totp", "require", "DOMAIN", {"PUT /v1/domains/{domain}/two-step"},
		"Refuses every password of the domain's users that comes without a code. A user who has no authenticator then needs `user invite`.",
		"example.org", .defaults = CTL_JSON({"required": true}), .done = "$1 requires two-step login."},
	{"totp", "waive", "DOMAIN", {"PUT /v1/domains/{domain}/two-step"},
		"Leaves two-step login to each user of the domain again.",
		"example.org", .defaults = CTL_JSON({"required": false}), .done = "$1 no longer requires two-step login."},
	{"totp", "offer", "ADDRESS", {"POST /v1/users/{address}/totp"},
		"Prints a new key, with a QR code for an authenticator app. It changes nothing.",
		"alice@example.org", .print = ctl_print_with_qr_code},
	{"totp", "enable", "ADDRESS KEY{key} CODE{code}", {"PUT /v1/users/{address}/totp"},
		"Turns two-step login on, with an offered key and its current code. Mail programs then need app passwords.",
		"alice@example.org KEY 123456", .done = "Turned two-step login on for $1."},
	{"totp", "confirm", "ADDRESS CODE{code}", {"POST /v1/users/{address}/totp/confirm"},
		"Confirms an authenticator that the user has set up, so that it can open the console. Ask the user for its current code.",
		"ann@example.org 123456", .done = "Confirmed the authenticator of $1."},
	{"totp", "recovery-codes", "ADDRESS", {"POST /v1/users/{address}/totp/recovery-codes"},
		"Prints ten new recovery codes, each of which stands in once for the authenticator app. Earlier ones stop working.",
		"alice@example.org"},
	{"totp", "disable", "ADDRESS", {"DELETE /v1/users/{address}/totp"},
		"Turns two-step login off, as for a user who has lost the phone.",
		"alice@example.org", .done = "Turned two-step login off for $1."},
	{"throwaway", "list", "ADDRESS", {"GET /v1/users/{address}/throwaways"},
		"Lists a user's throw-away addresses.",
		"alice@example.org", .list = "throwaways", .columns = throwaway_columns},
	{"throwaway", "create", "ADDRESS NOTE{note}", {"POST /v1/users/{address}/throwaways"},
		"Makes a random address that leads to a user.",
		"alice@example.org 'Web shop'"},
	{"throwaway", "close", "ADDRESS THROWAWAY", {"DELETE /v1/users/{address}/throwaways/{throwaway}"},
		"Closes a throw-away address. It then refuses mail, even if the domain has a catch-all.",
		"alice@example.org tmp4k7mq2xw9hbzd@example.org", .done = "Closed $2."},
	{"share", "list", "ADDRESS", {"GET /v1/users/{address}/shares"},
		"Lists the users and groups that have a whole mailbox.",
		"info@example.org", .list = "shares", .columns = share_columns},
	{"share", "grant", "ADDRESS GRANTEE [--access read|write|full{access}] [--send-as{send_as}]", {"PUT /v1/users/{address}/shares/{grantee}"},
		"Gives a user or a group all present and future folders of ADDRESS, subscribed. The default access is write. With --send-as, they may send as ADDRESS from their own logins.",
		"info@example.org sales@example.org --send-as", .done = "$2 now has all folders of $1."},
	{"share", "revoke", "ADDRESS GRANTEE", {"DELETE /v1/users/{address}/shares/{grantee}"},
		"Takes a user or a group off all folders of ADDRESS, and ends their right to send as it.",
		"info@example.org sales@example.org", .done = "No folder of $1 names $2 any more."},
	{"delegate", "list", "ADDRESS", {"GET /v1/users/{address}/delegates"},
		"Lists the users who may log in as this user.",
		"alice@example.org", .list = "delegates", .columns = delegate_columns},
	{"delegate", "grant", "ADDRESS DELEGATE", {"PUT /v1/users/{address}/delegates/{delegate}"},
		"Lets DELEGATE log in as ADDRESS, with the delegate's own password or token.",
		"alice@example.org bob@example.org", .done = "$2 may now log in as $1."},
	{"delegate", "revoke", "ADDRESS DELEGATE", {"DELETE /v1/users/{address}/delegates/{delegate}"},
		"Revokes the delegation, and closes the delegate's sessions.",
		"alice@example.org bob@example.org", .done = "$2 may no longer log in as $1."},
	{"identity", "list", "ADDRESS", {"GET /v1/users/{address}/identities"},
		"Lists the identities that JMAP clients offer a user.",
		"alice@example.org", .list = "identities", .columns = identity_columns},
	{"identity", "add", "ADDRESS EMAIL{email} [NAME{name} [SIGNATURE{text_signature}]]",
		{"POST /v1/users/{address}/identities"},
		"Adds an identity for an address that the user may send as.",
		"alice@example.org sales@example.org Sales", .done = "Added the identity $2."},
	{"identity", "set", "ADDRESS IDENTITY NAME{name} [SIGNATURE{text_signature}]",
		{"PUT /v1/users/{address}/identities/{identity}"},
		"Changes the name and the signature.",
		"alice@example.org 0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f Alice", .done = "Changed the identity."},
	{"identity", "remove", "ADDRESS IDENTITY", {"DELETE /v1/users/{address}/identities/{identity}"},
		"Removes an identity that is not a default.",
		"alice@example.org 0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f", .done = "Removed the identity."},
	{"quota", "show", "", {"GET /v1/quota"},
		"Shows the server's default quota.",
		""},
	{"quota", "default", "BYTES{bytes} MESSAGES{count}", {"PUT /v1/quota"},
		"Sets the quota of users who have none of their own or their domain's. 0 uses the settings.",
		"2G 0", .done = "Set the default quota."},
	{"quota", "cap", "DOMAIN", {"GET /v1/domains/{domain}/quota-cap"},
		"Shows the highest quota that the domain's administrators may grant.",
		"example.org"},
	{"quota", "cap", "DOMAIN BYTES{bytes} MESSAGES{count}", {"PUT /v1/domains/{domain}/quota-cap"},
		"Sets that cap. 0 means none.",
		"example.org 10G 0", .done = "Set the quota cap of $1."},
	{"quota", "top", "[DOMAIN{domain}]", {"GET /v1/quota-use"},
		"Lists the 100 users who are closest to their quota.",
		"example.org", .list = "users", .columns = use_columns},
	{"usage", "", "[DOMAIN{domain}]", {"GET /v1/usage"},
		"Shows accounts, messages and bytes per domain. The figures lag by usage.delay.",
		"example.org", .list = "domains", .columns = usage_columns},
	{"session", "list", "[ADDRESS{address}]", {"GET /v1/sessions"},
		"Lists the client sessions on this node.",
		"alice@example.org", .list = "sessions", .columns = session_columns},
	{"session", "disconnect", "SESSION", {"DELETE /v1/sessions/{session}"},
		"Closes a session's connection at once.",
		"42", .done = "Closed the session $1."},
	{"token", "list", "", {"GET /v1/tokens"},
		"Lists API tokens and when each was last used.",
		"", .list = "tokens", .columns = token_columns},
	{"token", "self", "", {"GET /v1/caller"},
		"Shows the caller's role, its domain and the routes that it may use.",
		""},
	{"token", "create", "NAME{name} read|operate|admin{role} [DAYS{days} [DOMAIN{domain}]] [--tenant TENANT{tenant}]", {"POST /v1/tokens"},
		"Creates an API token and prints it once. To rotate a token, create its successor and revoke the old one. With 0 days it never expires; DOMAIN restricts it to one domain, and --tenant to a tenant's domains.",
		"monitoring read 365", .prepare = omit_zero_days},
	{"token", "revoke", "TOKEN", {"DELETE /v1/tokens/{token}"},
		"Revokes the token with the id that `token list` shows.",
		"0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f", .done = "Revoked the token."},
	{0},
};
/* clang-format on */
