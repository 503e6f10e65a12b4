/* Reads and changes users' residences. A hold is identified by its expiry time. */

#include "users/directory/moving/residence.h"

#include "base/clock.h"
#include "base/digest.h"
#include "users/directory/account_private.h"

#define HOLD_US (300 * US_PER_S)
/* A hold must have this much time left at the switch, because another node's clock may be that far
 * ahead. */
#define HOLD_MARGIN_US (60 * US_PER_S)

static enum residence_state state_of(const struct user *user)
{
	bool has_expired =
		user->move_state == LIVES_HELD && user->held_until_us <= clock_realtime_us();
	return has_expired ? LIVES_AWAY : (enum residence_state)user->move_state;
}

struct error *residence_get(struct op *op, struct accounts *accounts, struct slice address,
	struct residence *ret_residence)
{
	struct address parsed;
	struct user user = {0};
	struct domain domain;
	*ret_residence = (struct residence){0};
	if (address_normalise(op, accounts, address, &parsed))
		return NULL;
	ret_residence->address = parsed.text;
	TRY(user_read(op, accounts, parsed.text, &user));
	if (user.state != RECORD_DELETED) {
		*ret_residence = (struct residence){.state = state_of(&user),
			.address = parsed.text,
			.has_user = true,
			.account = {user.account_id},
			.is_disabled = user.state != RECORD_LIVE,
			.password = user.password};
		return NULL;
	}
	/* A user who was removed here must not come back through the old server. */
	if (!uuid_is_nil(user.account_id))
		return NULL;
	struct error *err = domain_must_exist(op, accounts, parsed.domain, &domain);
	if (!err && domain.is_on_old_server)
		ret_residence->state = LIVES_AWAY;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

struct account_id residence_placeholder(struct slice address)
{
	uint8_t digest[SHA256_SIZE];
	struct account_id id;
	sha256_of(address, digest);
	memcpy(id.uuid.bytes, digest, sizeof(id.uuid.bytes));
	return id;
}

bool residence_is_placeholder(const struct delivery_target *target)
{
	return target->is_away && ID_EQUAL(target->account, residence_placeholder(target->address));
}

struct error *residence_note_relayed(struct op *op, struct accounts *accounts, struct slice address)
{
	return directory_list_name(
		op, accounts, DIRECTORY_RELAYED, address, (struct account_id){0});
}

struct relayed {
	struct slice *addresses;
	size_t count;
};

static struct error *take_if_unknown(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	struct relayed *relayed = context;
	struct delivery_target *targets;
	size_t count;
	TRY(residence_resolve(op, accounts, (struct writer){WRITER_SERVER}, name,
		(struct absent_names){0}, &targets, &count));
	*ret_taken = count == 1 && residence_is_placeholder(targets) &&
		     slice_equal(targets->address, name);
	if (*ret_taken)
		relayed->addresses[relayed->count++] = name;
	return NULL;
}

struct error *residence_list_relayed(struct op *op, struct accounts *accounts,
	struct list_part *part, struct slice **ret_addresses, size_t *ret_count)
{
	struct relayed relayed = {ARENA_ARRAY(&op->arena, struct slice, part->limit + 1)};
	TRY(directory_each(op, accounts, DIRECTORY_RELAYED, part, take_if_unknown, &relayed));
	*ret_addresses = relayed.addresses;
	*ret_count = relayed.count;
	return NULL;
}

static struct error *forget(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	*ret_taken = false;
	return directory_unlist_name(op, accounts, DIRECTORY_RELAYED, name, clock_realtime_us());
}

struct error *residence_forget_relayed(
	struct op *op, struct accounts *accounts, struct slice domain)
{
	return directory_each(op, accounts, DIRECTORY_RELAYED,
		&(struct list_part){.domain = domain, .limit = 1}, forget, NULL);
}

struct transition {
	struct account_id account;
	enum residence_state from, to;
	uint64_t hold;     /* the hold that must be in force; 0: any or none */
	uint64_t new_hold; /* the expiry of the new hold, for LIVES_HELD */
};

static struct error *apply(struct op *op, void *row, bool found, void *context)
{
	const struct transition *change = context;
	struct user *user = row;
	if (!found || user->state == RECORD_DELETED ||
		!uuid_equal(user->account_id, change->account.uuid))
		return op_fail(op, ERR_NOT_FOUND, "the user has been removed");
	unsigned state = user->move_state == LIVES_HELD ? LIVES_AWAY : user->move_state;
	if (state != change->from || (change->hold && user->held_until_us != change->hold))
		return op_fail(
			op, ERR_CONFLICT, "another command has changed where the user lives");
	if (change->to == LIVES_FOLLOWED && clock_realtime_us() + HOLD_MARGIN_US > change->hold)
		return op_fail(op, ERR_CONFLICT, "the last pass took too long");
	user->move_state = (uint8_t)change->to;
	user->held_until_us = change->new_hold;
	return NULL;
}

static struct error *transit(
	struct op *op, struct accounts *accounts, struct slice address, struct transition *how)
{
	struct user row;
	const struct record_change change = {.table = &user_table,
		.name = address,
		.row = &row,
		.revision = &row.revision,
		.change = apply,
		.context = how};
	TRY(record_change(op, accounts, &change));
	recent_forget(&accounts->recipients);
	return NULL;
}

struct error *residence_change(struct op *op, struct accounts *accounts,
	const struct residence *user, enum residence_state from, enum residence_state to)
{
	return transit(op, accounts, user->address, &(struct transition){user->account, from, to});
}

struct error *residence_hold(
	struct op *op, struct accounts *accounts, const struct residence *user, uint64_t *ret_hold)
{
	*ret_hold = clock_realtime_us() + HOLD_US;
	op->has_unsent_change = false;
	TRY(transit(op, accounts, user->address,
		&(struct transition){
			user->account, LIVES_AWAY, LIVES_HELD, .new_hold = *ret_hold}));
	if (op->has_unsent_change)
		return op_fail(op, ERR_UNAVAILABLE,
			"a data centre is unreachable, so its sessions cannot be ended");
	return NULL;
}

struct error *residence_end_hold(struct op *op, struct accounts *accounts,
	const struct residence *user, uint64_t hold, enum residence_state to)
{
	return transit(op, accounts, user->address,
		&(struct transition){user->account, LIVES_AWAY, to, hold});
}

static struct error *mark_domain(struct op *op, void *row, bool found, void *context)
{
	struct domain *domain = row;
	if (!found || domain->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "no such domain");
	domain->is_on_old_server = *(const bool *)context;
	return NULL;
}

struct error *residence_mark_domain(
	struct op *op, struct accounts *accounts, struct slice name, bool is_marked)
{
	struct domain row;
	TRY(domain_change(op, accounts, name, mark_domain, &is_marked, &row));
	return is_marked ? NULL : residence_forget_relayed(op, accounts, name);
}

struct error *residence_domain_is_marked(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is_marked)
{
	struct domain row;
	TRY(domain_must_exist(op, accounts, name, &row));
	*ret_is_marked = row.is_on_old_server;
	return NULL;
}

struct error *residence_release_mail(struct op *op, struct accounts *accounts, struct slice address)
{
	return accounts->release ? accounts->release(op, accounts->release_context, address) : NULL;
}

void residence_set_releaser(struct accounts *accounts, mail_releaser release, void *context)
{
	accounts->release = release;
	accounts->release_context = context;
}
