/* Checks that a current document always has its content, that every acknowledged revocation, new
 * password and disabling holds in both data centres, and that no existing user is ever unknown. */

#include "simulation/belongings.h"

#include "users/auth/token.h"
#include "storage/engine/sites.h"
#include "mail/store/documents/collection.h"
#include "simulation/fibers.h"

#define CHANGES_MAX 40

struct owner {
	struct account_id account;
	struct {
		struct uuid id;
		bool was_revoked, is_revoked; /* tried; acknowledged */
	} tokens[CHANGES_MAX];
	unsigned token_count;
	/* Passwords are numbered. A change that failed may take effect at any time. */
	bool password_may_be[CHANGES_MAX], password_failed[CHANGES_MAX];
	unsigned passwords;
	bool is_changing_password, was_disabled, is_disabled;
	struct uuid items[CHANGES_MAX]; /* acknowledged */
	unsigned item_count;
};

static struct owner owners[OWNERS];
static bool is_created[CHANGES_MAX]; /* further users */
static unsigned further_users;

static struct slice address_of(struct op *op, unsigned user)
{
	return slice_printf(&op->arena, "user%u@example.org", user);
}

static struct password_record password_of(struct op *op, unsigned number)
{
	return (struct password_record){.password = slice_printf(&op->arena, "%u", number)};
}

static bool works(struct sim_world *w, struct op *op, const char *what, const struct error *err)
{
	if (err)
		sim_fail(w, "%s: %s", what, error_chain(&op->arena, err));
	return !err;
}

static bool tries(struct sim_world *w, struct op *op, const char *what, const struct error *err)
{
	return err && (err->kind == ERR_CORRUPT || err->kind == ERR_INTERNAL)
		       ? works(w, op, what, err)
		       : !err;
}

struct account_id belongings_create_owner(
	struct sim_world *w, struct op *op, struct accounts *accounts, int number)
{
	struct owner *owner = &owners[number];
	const struct password_record password = password_of(op, owner->passwords++);
	owner->password_may_be[0] = true;
	if (!number)
		works(w, op, "a new domain", domain_create(op, accounts, SLICE("example.org")));
	works(w, op, "a new user",
		user_create(op, accounts, address_of(op, (unsigned)number), &password,
			&owner->account));
	return owner->account;
}

/* ---- Clients ---- */

static void replace_document(
	struct sim_world *w, struct op *op, struct mail_store *store, const struct owner *owner)
{
	struct document_guard guard = {.name = SLICE("script")};
	if (tries(w, op, "a document",
		    document_find(op, store, owner->account, guard.name, DOCUMENT_CURRENT,
			    &guard.version)))
		tries(w, op, "a new document",
			document_replace(op, store, owner->account, &guard, SLICE("keep;")));
}

static struct collection_name records_of(struct mail_store *store, const struct owner *owner)
{
	return (struct collection_name){
		store, owner->account, SLICE("records"), .wants_rows = true};
}

static struct error *put_item(struct op *op, struct collection *all, void *id)
{
	collection_put(
		&op->arena, all, (struct collection_item){*(struct uuid *)id, SLICE("record")});
	return NULL;
}

static void add_record(
	struct sim_world *w, struct op *op, struct mail_store *store, struct owner *owner)
{
	struct uuid id = uuid_v7();
	if (tries(w, op, "a record",
		    collection_edit(op, records_of(store, owner), put_item, &id)) &&
		owner->item_count < CHANGES_MAX)
		owner->items[owner->item_count++] = id;
}

static void change_tokens(
	struct sim_world *w, struct op *op, struct accounts *accounts, struct owner *owner)
{
	unsigned at = sim_below(owner->token_count + 1);
	struct slice secret;
	struct uuid id;
	if (at < owner->token_count) {
		owner->tokens[at].was_revoked = true;
		if (tries(w, op, "a revocation",
			    token_revoke(op, accounts, owner->account, TOKEN_APP_PASSWORD,
				    owner->tokens[at].id)))
			owner->tokens[at].is_revoked = true;
	} else if (tries(w, op, "an app password",
			   token_create(op, accounts, owner->account,
				   (struct user_token){
					   .kind = TOKEN_APP_PASSWORD, .name = SLICE("phone")},
				   &id, &secret)) &&
		   owner->token_count < CHANGES_MAX) {
		owner->tokens[owner->token_count++].id = id;
	}
}

static void change_password(
	struct sim_world *w, struct op *op, struct accounts *accounts, struct owner *owner)
{
	if (owner->is_changing_password || owner->passwords == CHANGES_MAX)
		return;
	unsigned number = owner->passwords++;
	const struct password_record password = password_of(op, number);
	owner->is_changing_password = owner->password_may_be[number] = true;
	bool is_done = tries(w, op, "a new password",
		user_set_password(
			op, accounts, address_of(op, (unsigned)(owner - owners)), &password));
	owner->is_changing_password = false;
	owner->password_failed[number] = !is_done;
	/* Of two survivors, the one whose clock is ahead wins. */
	if (!is_done || sites_any_is_out(mail_store_engine(accounts_store(accounts))->sites)) {
		owner->password_failed[number] = true;
		owner->password_may_be[0] &= !is_done;
		return;
	}
	for (unsigned i = 0; i < number; i++)
		owner->password_may_be[i] = owner->password_failed[i];
}

static void disable(
	struct sim_world *w, struct op *op, struct accounts *accounts, struct owner *owner)
{
	owner->was_disabled = true;
	if (tries(w, op, "a disabling",
		    user_set_enabled(
			    op, accounts, address_of(op, (unsigned)(owner - owners)), false)))
		owner->is_disabled = true;
}

static void use_directory(struct sim_world *w, struct op *op, struct accounts *accounts)
{
	struct sites *sites = mail_store_engine(accounts_store(accounts))->sites;
	unsigned at = sim_below(further_users + 1);
	const struct password_record password = password_of(op, 0);
	struct delivery_target *targets;
	size_t count;
	if (at < further_users && is_created[at]) {
		uint64_t orders = sites_digest(sites);
		struct error *err = account_resolve(
			op, accounts, address_of(op, OWNERS + at), &targets, &count);
		/* A survivor decides alone. */
		if (err && err->kind == ERR_NOT_FOUND && orders == sites_digest(sites) &&
			!sites_any_is_out(sites))
			sim_fail(w, "user %u is refused as unknown", OWNERS + at);
	} else if (at == further_users && at < CHANGES_MAX) {
		further_users++;
		is_created[at] = tries(w, op, "a new user",
			user_create(op, accounts, address_of(op, OWNERS + at), &password, NULL));
	}
}

void belongings_use(struct sim_world *w, struct op *op, struct accounts *accounts)
{
	struct owner *owner = &owners[sim_below(OWNERS)];
	unsigned draw = sim_below(20);
	if (draw < 6)
		replace_document(w, op, accounts_store(accounts), owner);
	else if (draw < 8)
		add_record(w, op, accounts_store(accounts), owner);
	else if (draw < 13)
		change_tokens(w, op, accounts, owner);
	else if (draw < 16)
		change_password(w, op, accounts, owner);
	else if (draw < 17)
		disable(w, op, accounts, owner);
	else
		use_directory(w, op, accounts);
}

/* ---- Checks ---- */

static void check_documents(struct sim_world *w, struct op *op, struct mail_store *store,
	const struct owner *owner, bool has_failed_over)
{
	struct collection records = {0};
	struct blob_id version = {0};
	struct slice content;
	works(w, op, "a document",
		document_find(
			op, store, owner->account, SLICE("script"), DOCUMENT_CURRENT, &version));
	if (!ID_IS_NIL(version))
		works(w, op, "the content of a document",
			document_read(op, store, version, &content));
	works(w, op, "the records",
		collection_read(op, records_of(store, owner), DOCUMENT_CURRENT, &records));
	/* A failover drops the old home's late changes. */
	for (unsigned i = 0; i < owner->item_count && !has_failed_over; i++)
		if (!collection_find(&records, owner->items[i]))
			sim_fail(w, "an acknowledged record is lost");
}

static void check_credentials(
	struct sim_world *w, struct op *op, struct accounts *accounts, const struct owner *owner)
{
	struct token_info *tokens;
	struct login login;
	size_t count;
	uint32_t password;
	if (!works(w, op, "the app passwords",
		    token_list(
			    op, accounts, owner->account, TOKEN_APP_PASSWORD, &tokens, &count)) ||
		!works(w, op, "a login",
			account_find_login(
				op, accounts, address_of(op, (unsigned)(owner - owners)), &login)))
		return;
	for (unsigned i = 0; i < owner->token_count; i++) {
		bool is_valid = false;
		for (size_t k = 0; k < count; k++)
			is_valid |= uuid_equal(tokens[k].id, owner->tokens[i].id);
		if (is_valid ? owner->tokens[i].is_revoked : !owner->tokens[i].was_revoked)
			sim_fail(w, is_valid ? "a revoked app password is valid"
					     : "an app password is lost");
	}
	if (!slice_parse_u32(login.password, &password) || !owner->password_may_be[password])
		sim_fail(w, "the old password " SLICE_FMT " is valid", SLICE_ARG(login.password));
	if (login.is_enabled ? owner->is_disabled : !owner->was_disabled)
		sim_fail(w, "a user is wrongly %s", login.is_enabled ? "enabled" : "disabled");
}

void belongings_check(struct sim_world *w, struct accounts *accounts, bool has_failed_over)
{
	AUTO_OP(op, "check");
	struct login login;
	for (const struct owner *owner = owners; owner < owners + OWNERS; owner++) {
		check_documents(w, &op, accounts_store(accounts), owner, has_failed_over);
		check_credentials(w, &op, accounts, owner);
	}
	for (unsigned i = 0; i < further_users; i++)
		if (is_created[i])
			works(w, &op, "a created user",
				account_find_login(
					&op, accounts, address_of(&op, OWNERS + i), &login));
}
