/* Runs the procedures for a leaver and for a stolen password. Each step adds a sentence to the
 * report, and changes nothing in a preview. Both procedures first disable the login, and then end
 * the user's other access through ways_end(). For a leaver, all checks come before the first
 * change. A lockdown continues after a step fails, and returns the first error. */

#include "jobs/lifecycle/former_rights.h"
#include "jobs/lifecycle/queued.h"
#include "jobs/lifecycle/referrers.h"
#include "jobs/lifecycle/ways_private.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/store.h"
#include "storage/engine/reserve.h"
#include "storage/schema/feature_level.h"
#include "users/access/whole_account.h"
#include "users/auth/admin_token.h"
#include "users/auth/server_rights.h"
#include "users/directory/ldap/ldap_users.h"
#include "users/directory/addresses/leavers.h"
#include "users/directory/addresses/memberships.h"
#include "users/directory/calendar_service.h"
#include "users/directory/rename.h"
#include "users/directory/moving/residence.h"
#include "users/directory/addresses/rewriting.h"
#include "base/domain_set.h"

#define REFUSAL "550 5.1.6 The recipient has left"

static bool is_from_ldap(const struct lifecycle *life)
{
	return slice_equal(life->user.password, LDAP_PASSWORD_MARK);
}

static struct error *disable(
	struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	procedure_describe(op, procedure, "Disable the login, and close all sessions.");
	if (procedure->is_preview)
		return NULL;
	/* The queue is slow to read, so the procedures handle queued mail only after they have
	 * ended all access. */
	TRY(user_set_enabled_by(
		op, life->accounts, life->user.address, false, !life->caller_domains.len));
	return lifecycle_end_sessions(op, life->store, life->user.account);
}

static struct error *name_older_tokens(
	struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	struct admin_token_info *tokens;
	size_t count = 0;
	if (!life->caller_domains.len)
		TRY(admin_token_list(op, life->admin_tokens, &tokens, &count));
	for (size_t i = 0; i < count; i++)
		if (!tokens[i].token.maker.len)
			procedure_describe(op, procedure,
				"Keep the API token " SLICE_FMT
				" (%s), whose maker is unknown. Revoke it if this user had it.",
				SLICE_ARG(tokens[i].token.name),
				uuid_text(&op->arena, tokens[i].id));
	return NULL;
}

static struct error *unfinished(struct op *op, const struct procedure *procedure, struct error *err)
{
	if (!err || procedure->is_preview)
		return err;
	return op_fail(op, error_is_temporary(err) ? ERR_UNCERTAIN : err->kind,
		"not every step was done; repeat the request: %s", error_chain(&op->arena, err));
}

/* ---- A leaver ---- */

/* Refuses a user who still lives on the old server, because the procedure cannot change the scripts
 * and rights there. */
static struct error *check_lives_here(
	struct op *op, struct accounts *accounts, struct slice address)
{
	struct residence user;
	TRY(residence_get(op, accounts, address, &user));
	if (lives_on_old_server(user.state))
		return op_fail(op, ERR_INVALID,
			SLICE_FMT " still lives on the old server; disable the leaver now, and "
				  "repeat this after the move",
			SLICE_ARG(address));
	return NULL;
}

/* Checks the target of a leaver's forward. The target may be a group that the leaver is in, because
 * groups skip a member who has left. */
static struct error *check_forward(struct op *op, const struct lifecycle *life, struct slice target)
{
	struct delivery_target *targets;
	size_t count;
	struct error *err = account_resolve_from(
		op, life->accounts, (struct writer){WRITER_STRANGER}, target, &targets, &count);
	if (err && (err->kind == ERR_DENIED || err->kind == ERR_NOT_FOUND))
		return op_fail(op, ERR_INVALID, SLICE_FMT " is no user or alias of this server",
			SLICE_ARG(target));
	TRY(err);
	if (count == 1 && targets->kind == TARGET_ERROR)
		return op_fail(op, ERR_INVALID, SLICE_FMT " refuses mail from outside: " SLICE_FMT,
			SLICE_ARG(target), SLICE_ARG(targets->reply));
	if (count == 1 && targets->kind == TARGET_ACCOUNT &&
		ID_EQUAL(targets->account, life->user.account))
		return op_fail(
			op, ERR_INVALID, SLICE_FMT " leads back to the leaver", SLICE_ARG(target));
	return NULL;
}

static struct error *find_colleague(struct op *op, const struct lifecycle *life, struct slice name,
	struct user_info *ret_colleague)
{
	const struct principal owner = {life->user.account, life->store, life->accounts};
	bool is_barred;
	if (mail_store_maildrops(life->store))
		return op_fail(op, ERR_INVALID, "a maildrop cannot be shared");
	TRY(user_get(op, life->accounts, name, ret_colleague));
	TRY(check_lives_here(op, life->accounts, ret_colleague->address));
	TRY(access_is_barred(op, owner, owner.account, ret_colleague->address, &is_barred));
	if (is_barred || ID_EQUAL(ret_colleague->account, owner.account))
		return op_fail(op, ERR_INVALID, "the colleague must be another user%s",
			is_barred ? " of the same domain" : "");
	return NULL;
}

static struct error *route_new_mail(struct op *op, const struct lifecycle *life,
	const struct leaving *leaving, struct procedure *procedure)
{
	const struct slice target =
		leaving->refuses_mail ? SLICE("error:" REFUSAL) : leaving->forward_to;
	if (leaving->refuses_mail)
		procedure_describe(op, procedure, "Refuse new mail with: " REFUSAL);
	else if (target.len)
		procedure_describe(op, procedure,
			"Forward new mail to " SLICE_FMT ", without a copy.", SLICE_ARG(target));
	else
		procedure_describe(op, procedure, "Keep new mail in the mailbox.");
	return procedure->is_preview || !target.len
		       ? NULL
		       : forward_set(op, life->accounts, life->user.address, &target, 1);
}

static struct error *name_dead_ends(struct op *op, const struct lifecycle *life,
	const struct leaving *leaving, struct procedure *procedure)
{
	struct ways scripts = {0};
	struct user_info heir = {.is_enabled = true};
	if (leaving->refuses_mail)
		return NULL;
	struct error *err = leaving->forward_to.len
				    ? user_get(op, life->accounts, leaving->forward_to, &heir)
				    : ways_find(op, life, WAY_SCRIPT, &scripts);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	if (scripts.count)
		procedure_describe(op, procedure,
			"You should review %s, which may reject or discard new mail.",
			scripts.items->text);
	if (!heir.is_enabled)
		procedure_describe(op, procedure,
			"You should check that somebody reads the mail of " SLICE_FMT
			", who is disabled.",
			SLICE_ARG(heir.address));
	return NULL;
}

static struct error *hand_over(struct op *op, const struct lifecycle *life,
	const struct user_info *colleague, struct slice level, struct procedure *procedure)
{
	const struct principal owner = {life->user.account, life->store, life->accounts};
	struct mailbox_list folders;
	struct slice prefix;
	TRY(mailbox_list(op, life->store, owner.account, &folders));
	TRY(access_name_prefix(op,
		(struct principal){colleague->account, life->store, life->accounts}, owner.account,
		&prefix));
	procedure_describe(op, procedure,
		"Give " SLICE_FMT " " SLICE_FMT " access to all %zu folders, under " SLICE_FMT,
		SLICE_ARG(colleague->address), SLICE_ARG(level.len ? level : SLICE("read")),
		folders.count, SLICE_ARG(prefix));
	if (procedure->is_preview)
		return NULL;

	/* A colleague who already had exactly this access to the whole mailbox needs no
	 * RIGHT_UNTIL_RETURN mark. */
	unsigned rights = access_level_rights(level), before;
	struct mailbox_status inbox;
	TRY(mailbox_find(op, life->store, owner.account, SLICE("INBOX"), &inbox));
	TRY(access_listed_rights(op, owner, &inbox, colleague->address, &before));
	if (before != (rights | RIGHT_WHOLE_ACCOUNT) && features_allow(FEATURE_LEVEL_9)) {
		struct ways shares = {0};
		TRY(ways_find(op, life, WAY_SHARE, &shares));
		TRY(earlier_share_record(op, life, &shares, colleague->account));
		rights |= RIGHT_UNTIL_RETURN;
	}
	return access_share_account(op, owner, colleague->address, rights);
}

/* A colleague with full access can replace some of their own ACL entries, which then lack
 * RIGHT_UNTIL_RETURN. So one marked entry resets all of that colleague's entries. */
static bool ends_at_return(const struct ways *shares, const struct way *share)
{
	for (size_t i = 0; i < shares->count; i++)
		if (shares->items[i].entry.rights & RIGHT_UNTIL_RETURN &&
			slice_equal(shares->items[i].name, share->name))
			return !share->entry.is_negative;
	return false;
}

static void add_name(struct op *op, struct slice **names, size_t *count, struct slice name)
{
	for (size_t i = 0; i < *count; i++)
		if (slice_equal((*names)[i], name))
			return;
	*ARENA_PUSH(&op->arena, *names, *count) = name;
}

struct error *lifecycle_find_leavers_shares(
	struct op *op, const struct lifecycle *life, struct leavers_shares *ret_shares)
{
	struct leavers_shares found = {0};
	struct ways shares = {0};
	unsigned *earlier;
	TRY(ways_find(op, life, WAY_SHARE, &shares));
	TRY(earlier_shares_find(op, life, &shares, &earlier));
	for (size_t i = 0; i < shares.count; i++) {
		const struct slice name = ways_visible_name(life, shares.items[i].name);
		const bool ends = ends_at_return(&shares, &shares.items[i]);
		if (ends && shares.items[i].entry.rights & ~(earlier[i] | RIGHT_UNTIL_RETURN))
			add_name(op, &found.ending, &found.ending_count, name);
		if (ends ? earlier[i] != 0 : !shares.items[i].entry.is_negative)
			add_name(op, &found.staying, &found.staying_count, name);
	}
	*ret_shares = found;
	return NULL;
}

static struct error *set_shares_back(struct op *op, const struct lifecycle *life,
	const struct ways *shares, const unsigned *earlier, bool are_marked)
{
	for (size_t i = 0; i < shares->count; i++) {
		const struct way *share = &shares->items[i];
		const bool is_marked = share->entry.rights & RIGHT_UNTIL_RETURN;
		if (is_marked != are_marked || !ends_at_return(shares, share))
			continue;
		struct acl_change change = {
			life->user.account, {share->id}, share->entry, ACL_REPLACE};
		change.entry.rights = earlier[i];
		struct error *err = mailbox_change_acl(op, life->store, change.by, &change);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

struct error *lifecycle_undo_leaving(struct op *op, const struct lifecycle *life)
{
	struct ways shares = {0};
	unsigned *earlier;
	TRY(ways_find(op, life, WAY_SHARE, &shares));
	TRY(earlier_shares_find(op, life, &shares, &earlier));
	/* The marked entries are reset last, so that a repeated request still finds the
	 * colleague. */
	TRY(set_shares_back(op, life, &shares, earlier, false));
	TRY(set_shares_back(op, life, &shares, earlier, true));
	TRY(earlier_shares_forget(op, life));
	struct error *err = forward_delete(op, life->accounts, life->user.address);
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

/* Only describes the user's groups. They need no change, because the resolver skips a leaver. */
static struct error *name_groups(
	struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	struct memberships all;
	TRY(memberships_find(op, life->accounts, &life->user, &all));
	for (size_t i = 0; i < all.count; i++) {
		const struct membership *one = &all.items[i];
		const struct slice name = ways_visible_name(life, one->address);
		bool is_skipped;
		TRY(membership_is_skipped(
			op, life->accounts, one, life->user.address, &is_skipped));
		if (is_skipped)
			procedure_describe(op, procedure, "Skip the user in the %s " SLICE_FMT ".",
				one->is_forward ? "forward of" : "group", SLICE_ARG(name));
		else
			procedure_describe(op, procedure,
				"Treat as the user's new mail: mail to " SLICE_FMT
				", which leads to " SLICE_FMT ".",
				SLICE_ARG(name), SLICE_ARG(ways_visible_name(life, one->target)));
	}
	return NULL;
}

static struct error *settle_queued_mail(
	struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	struct queued_mail mail;
	TRY(queued_mail_count(op, life, &mail));
	if (mail.due)
		procedure_describe(op, procedure,
			"Deliver or return the user's queued mail as usual (recipients: %llu).",
			(unsigned long long)mail.due);
	if (mail.scheduled)
		procedure_describe(op, procedure,
			"Hold the user's scheduled mail (recipients: %llu).",
			(unsigned long long)mail.scheduled);
	if (mail.scheduled || mail.held)
		procedure_describe(op, procedure,
			"You must release, bounce or delete the user's held mail (recipients: "
			"%llu); see queue list --login " SLICE_FMT,
			(unsigned long long)mail.scheduled + mail.held,
			SLICE_ARG(life->user.address));
	return mail.scheduled && !procedure->is_preview ? queued_mail_hold(op, life, true) : NULL;
}

static struct error *name_legal_hold(struct op *op, const struct lifecycle *life,
	const struct leaving *leaving, struct procedure *procedure)
{
	bool is_held = false;
	if (!mail_store_maildrops(life->store))
		TRY(account_is_on_hold(op, life->store, life->user.account, &is_held));
	if (is_held)
		procedure_describe(op, procedure, "Keep the legal hold on the account.%s",
			leaving->refuses_mail ? " It does not cover refused mail." : "");
	return NULL;
}

static void name_referrers(struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	struct referrers found = {0};
	referrers_find(op, life, NULL, 0, &found);
	for (size_t i = 0; i < found.count; i++)
		procedure_describe(op, procedure,
			"You should review what still names the user: %s.", found.items[i]);
}

static struct error *let_leave(struct op *op, const struct lifecycle *life,
	const struct leaving *leaving, const struct user_info *colleague,
	struct procedure *procedure)
{
	TRY(disable(op, life, procedure));
	if (is_from_ldap(life))
		procedure_describe(op, procedure,
			"Make the user a local one, so that the address no longer depends on LDAP, "
			"and skip it in LDAP groups that have other members.");
	if (!procedure->is_preview)
		TRY(user_mark_as_left(op, life->accounts, life->user.address));
	TRY(ways_end(op, life, ON_LEAVING, 0, procedure));
	TRY(name_groups(op, life, procedure));
	TRY(route_new_mail(op, life, leaving, procedure));
	if (colleague->address.len)
		TRY(hand_over(op, life, colleague, leaving->access, procedure));
	TRY(settle_queued_mail(op, life, procedure));
	TRY(name_legal_hold(op, life, leaving, procedure));
	name_referrers(op, life, procedure);
	TRY(name_dead_ends(op, life, leaving, procedure));
	return name_older_tokens(op, life, procedure);
}

struct error *lifecycle_leave(struct op *op, const struct lifecycle *life,
	const struct leaving *leaving, struct procedure *procedure)
{
	struct user_info colleague = {0};
	TRY(check_lives_here(op, life->accounts, life->user.address));
	TRY(user_must_be_sole_name(op, life->accounts, life->user.address, life->user.account));
	if (leaving->forward_to.len)
		TRY(check_forward(op, life, leaving->forward_to));
	if (leaving->colleague.len)
		TRY(find_colleague(op, life, leaving->colleague, &colleague));
	return unfinished(op, procedure, let_leave(op, life, leaving, &colleague, procedure));
}

/* ---- A stolen password ---- */

/* Puts the user's queued mail under an administrator's hold. The hold that disabling the user sets
 * is not enough, because enabling the user releases it. */
static struct error *hold_queued_mail(
	struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	if (!life->queue)
		return NULL;
	procedure_describe(op, procedure,
		"Hold the queued mail of " SLICE_FMT " until you release or delete it.%s",
		SLICE_ARG(life->user.address),
		life->caller_domains.len
			? " Mail from before the domain became yours is not held; ask the provider."
			: "");
	if (procedure->is_preview)
		return NULL;
	TRY(queued_mail_replace_brake(op, life));
	return queued_mail_hold(op, life, false);
}

/* The thief could log in to the accounts for which the user is a delegate, so their forwards,
 * redirects, notifications and identity addresses are ended too. */
static struct error *cover_delegations(
	struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	const unsigned ways_out =
		1U << WAY_FORWARD | 1U << WAY_REDIRECT | 1U << WAY_NOTIFY | 1U << WAY_IDENTITY;
	struct ways owners = {0};
	TRY(ways_find(op, life, WAY_ACTS_FOR, &owners));
	for (size_t i = 0; i < owners.count; i++) {
		struct lifecycle other = *life;
		other.user = (struct user_info){owners.items[i].name, {owners.items[i].id}};
		procedure_describe(op, procedure,
			"You must review the journal of " SLICE_FMT
			", or lock that account down too: this password also opened it.",
			SLICE_ARG(other.user.address));
		if (life->caller_domains.len &&
			!domain_set_has(life->caller_domains, other.user.address))
			continue;
		TRY(ways_end(op, &other, ON_LOCKDOWN, ~ways_out, procedure));
		TRY(hold_queued_mail(op, &other, procedure));
	}
	return NULL;
}

static void name_server_rights(
	struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	const struct slice address = life->user.address;
	if (server_right_is_listed(op, life->accounts, SERVER_RIGHT_IMPERSONATION, address))
		procedure_describe(op, procedure,
			"You must search the log for the event impersonation: this password opened "
			"every mailbox (auth.administrators).");
	if (server_right_is_listed(op, life->accounts, SERVER_RIGHT_CONSOLE, address))
		procedure_describe(op, procedure,
			"You must review the log of admin requests: with a code, this password "
			"opened the console, and so every mailbox (admin.users).");
}

static struct error *name_other_passwords(
	struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	struct residence user;
	TRY(residence_get(op, life->accounts, life->user.address, &user));
	if (is_from_ldap(life))
		procedure_describe(op, procedure,
			"You must change the password in LDAP before you enable the user.");
	if (lives_on_old_server(user.state))
		procedure_describe(op, procedure,
			"You must change the password and review the scripts on the old server.");
	return NULL;
}

static struct error *first_of(struct error *earlier, struct error *later)
{
	return earlier ? earlier : later;
}

/* Ends the forward of the user's other address, to which an unfinished rename has copied the
 * forward. */
static struct error *end_other_forward(
	struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	struct lifecycle other = *life;
	TRY(user_find_other_name(op, life->accounts, life->user.address, &other.user.address));
	if (!other.user.address.len)
		return NULL;
	procedure_describe(op, procedure,
		"You should repeat the unfinished rename between this user and " SLICE_FMT
		". These steps cover both addresses.",
		SLICE_ARG(other.user.address));
	return ways_end(op, &other, ON_LOCKDOWN, ~(1U << WAY_FORWARD), procedure);
}

/* The shares are also marked as revoked while calendars are off, because the calendar data is kept
 * and may be used again. */
static struct error *revoke_calendar_shares(
	struct op *op, const struct lifecycle *life, struct procedure *procedure)
{
	if (calendars_are_set_up())
		procedure_describe(op, procedure,
			"Revoke the shares of calendars and address books within a minute.");
	return procedure->is_preview
		       ? NULL
		       : user_mark_shares_as_revoked(op, life->accounts, life->user.address);
}

struct error *lifecycle_lock_down(
	struct op *op, const struct lifecycle *life, bool keeps_shares, struct procedure *procedure)
{
	USE_DISK_RESERVE(op);
	unsigned kept = (keeps_shares ? 1U << WAY_SHARE : 0) |
			(is_from_ldap(life) ? 1U << WAY_PASSWORD : 0);
	struct error *err = disable(op, life, procedure);
	err = first_of(err, ways_end(op, life, ON_LOCKDOWN, kept, procedure));
	err = first_of(err, end_other_forward(op, life, procedure));
	if (!keeps_shares) {
		err = first_of(err, revoke_calendar_shares(op, life, procedure));
		err = first_of(err, given_rights_take_back(op, life, procedure));
	}
	err = first_of(err, hold_queued_mail(op, life, procedure));
	err = first_of(err, cover_delegations(op, life, procedure));
	/* The user is marked as locked down last, so that the mark is never shown while some access
	 * may remain. */
	if (!err && !procedure->is_preview)
		err = user_mark_as_locked_down(op, life->accounts, life->user.address);
	name_server_rights(op, life, procedure);
	err = first_of(err, name_other_passwords(op, life, procedure));
	return unfinished(op, procedure, first_of(err, name_older_tokens(op, life, procedure)));
}
