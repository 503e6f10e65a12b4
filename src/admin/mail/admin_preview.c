/* The routes that show quarantined mail without its content: as text, and to its recipient, who can
 * release spam. */

#include "users/activity/mail_log.h"
#include "users/activity/recorder.h"
#include "format/search/find_text.h"
#include "format/text/encoded_word.h"
#include "admin/admin_private.h"
#include "mta/intake/admission.h"
#include "mta/intake/release.h"
#include "mta/repository/manage.h"
#include "users/directory/addresses/own_address.h"
#include "users/directory/tenants/tenants.h"

#define TEXT_READ_MAX KIB(64)
#define NAME_MAX_BYTES 200
#define ATTACHMENTS_MAX 50
#define QUARANTINE_PAGE 500

static const struct admin_field preview_fields[] = {
	{"author", ADMIN_TEXT, "The From field"},
	{"subject", ADMIN_TEXT, "The subject"},
	{"text", ADMIN_TEXT, "The beginning of the first text part; HTML is reduced to its text"},
	{"attachments", ADMIN_TEXTS, "The name and the type of each other part"},
	{0},
};
static const struct admin_field own_mail_fields[] = {
	{"id", ADMIN_UUID, "The mail"},
	{"stored_us", ADMIN_TIME, "When it was quarantined"},
	{"sender", ADMIN_TEXT, "The envelope sender; empty for a bounce"},
	{"subject", ADMIN_TEXT, "The subject"},
	{"releasable", ADMIN_BOOL, "Whether the user can release it"},
	{0},
};
static const struct admin_field own_fields[] = {
	{"mails", ADMIN_LIST, "Newest first", .fields = own_mail_fields}, {0}};

static struct slice file_name_of(struct arena *arena, const struct mime_part *part)
{
	const struct mime_parameter *found;
	struct slice name = SLICE_NONE;
	if (((found = mime_parameter_find(part->disposition_parameters, SLICE("filename*"))) ||
		    (found = mime_parameter_find(part->parameters, SLICE("name*")))) &&
		encoded_parameter_decode(arena, found->value, &name))
		return name;
	if ((found = mime_parameter_find(part->disposition_parameters, SLICE("filename"))) ||
		(found = mime_parameter_find(part->parameters, SLICE("name"))))
		return encoded_words_decode(arena, found->value);
	return SLICE_NONE;
}

/* Line breaks are kept, but other control characters are removed, so that they cannot reach a
 * terminal. */
static json_t *lines_json(struct arena *arena, struct slice text)
{
	struct buf out = buf_in(arena);
	for (struct slice line; slice_split(&text, '\n', &line); buf_append_char(&out, '\n'))
		buf_append(&out, slice_trim(recorder_text(arena, line, line.len)));
	return admin_json_text(slice_trim(buf_as_slice(&out)));
}

static json_t *preview_json(struct arena *arena, struct slice message)
{
	const struct mime_part *root = mime_scan(arena, message);
	json_t *attachments = json_array();
	struct slice text = SLICE_NONE;
	struct mail_event header = {0};
	mail_event_describe(arena, message, &header);
	for (const struct mime_part *part = root; part; part = mime_next(root, part)) {
		struct slice name = file_name_of(arena, part);
		bool is_text = slice_equal_nocase(part->type, SLICE("text")) && !name.len;
		if (part->kind != MIME_LEAF || json_array_size(attachments) == ATTACHMENTS_MAX)
			continue;
		if (is_text && !slice_trim(text).len)
			text = part_shown_text(arena, message, part, TEXT_READ_MAX);
		if (is_text)
			continue;
		const char *line = arena_printf(arena, SLICE_FMT " (" SLICE_FMT "/" SLICE_FMT ")",
			SLICE_ARG(name.len ? name : SLICE("unnamed")), SLICE_ARG(part->type),
			SLICE_ARG(part->subtype));
		json_array_append_new(attachments, admin_json_text(recorder_text(arena,
							   slice_from_cstr(line), NAME_MAX_BYTES)));
	}
	return json_pack("{s:o, s:o, s:o, s:o}", "author", lines_json(arena, header.author),
		"subject", lines_json(arena, header.subject), "text", lines_json(arena, text),
		"attachments", attachments);
}

static struct error *preview(struct admin_request *request)
{
	struct op *op = &request->op;
	struct repository_mail mail;
	struct memory_reservation memory;
	struct uuid id;
	if (!repository_name_is_valid(request->parts[2]) || !uuid_parse(request->parts[4], &id))
		return op_fail(op, ERR_NOT_FOUND, "no such mail");
	TRY(repository_get(op, request->context->store, request->parts[2], id, &mail));
	TRY(admission_reserve_memory(op, 0, mail.envelope.size, &memory));
	struct error *err = repository_read_content(op, request->context->store, &mail);
	if (!err)
		request->answer = preview_json(&op->arena, mail.content);
	memory_release(&memory);
	return err;
}

/* A repository stores the recipients as they were given, so an alias is resolved here as a release
 * would resolve it. An address that was on another server, or belonged to another tenant, matches
 * no account. Nor does one that leads into a domain that has changed hands since the mail arrived.
 */
static struct error *is_for(struct admin_request *request, const struct repository_mail *mail,
	struct account_id account, bool *ret_is)
{
	*ret_is = false;
	for (size_t i = 0; i < mail->recipient_count && !*ret_is; i++) {
		struct delivery_target *targets;
		size_t count;
		struct tenant_ref present = {0};
		const struct uuid recorded = mail->recipients[i].tenant;
		if (!uuid_is_nil(recorded))
			TRY(tenant_ref_of(&request->op, request->context->accounts,
				mail->recipients[i].address, &present));
		if (mail->recipients[i].is_relayed || !uuid_equal(recorded, present.id))
			continue;

		struct error *err = account_resolve(&request->op, request->context->accounts,
			mail->recipients[i].address, &targets, &count);
		if (error_is_temporary(err))
			return err;
		for (size_t k = 0; !err && k < count; k++)
			*ret_is |= targets[k].kind == TARGET_ACCOUNT &&
				   ID_EQUAL(targets[k].account, account) &&
				   targets[k].last_acquired_us <= repository_arrived_us(mail);
	}
	return NULL;
}

/* Mail that is older than the user's ownership of the address was meant for a former owner. */
static bool is_recent(const struct repository_mail *mail, const struct user_info *user)
{
	return repository_arrived_us(mail) >=
	       MAX_OF(user->created_us, user->successor_since_us) / 1000 * 1000;
}

/* Finds the recipient address that belongs to the user alone, in a mail that was quarantined as
 * spam. *ret_index is mail->recipient_count if there is no such recipient. */
static struct error *find_releasable(struct admin_request *request,
	const struct repository_mail *mail, struct account_id account, size_t *ret_index)
{
	*ret_index = mail->recipient_count;
	for (size_t i = 0; i < mail->recipient_count && release_is_for_spam(mail); i++) {
		bool is_own = false;
		if (!mail->recipients[i].is_relayed)
			TRY(account_owns_address(&request->op, request->context->accounts, account,
				mail->recipients[i].address, &is_own));
		if (is_own) {
			*ret_index = i;
			break;
		}
	}
	return NULL;
}

/* The reason for the quarantine and the other recipients are left out, because only the
 * administrator may see them. */
static struct error *list_own(struct admin_request *request)
{
	struct op *op = &request->op;
	struct user_info user;
	struct admin_page asked = admin_page_begin(request);
	json_auto_t *mails = asked.items;
	struct repository_page page = {.limit = QUARANTINE_PAGE};
	TRY(admin_path_user(request, &user));
	if (asked.after.len && !uuid_parse(asked.after, &page.after))
		return op_fail(op, ERR_INVALID, "\"after\" must be the \"next\" of a response");
	TRY(repository_list(op, request->context->store, SLICE(REPOSITORY_QUARANTINE),
		&(struct repository_filter){0}, &page));
	for (const struct repository_mail *mail = page.mails; mail < page.mails + page.count;
		mail++) {
		bool is_own;
		if (json_array_size(mails) == asked.limit) {
			page.next = mail[-1].id;
			break;
		}
		TRY(is_for(request, mail, user.account, &is_own));
		if (!is_own || !is_recent(mail, &user))
			continue;
		size_t index;
		TRY(find_releasable(request, mail, user.account, &index));
		json_array_append_new(
			mails, json_pack("{s:s, s:I, s:o, s:o, s:b}", "id",
				       uuid_text(&op->arena, mail->id), "stored_us",
				       (json_int_t)uuid_made_at_us(mail->id), "sender",
				       admin_json_text(mail->envelope.sender), "subject",
				       admin_json_text(mail->envelope.subject), "releasable",
				       index < mail->recipient_count));
	}
	request->answer = json_pack("{s:O, s:s?}", "mails", mails, "next",
		uuid_is_nil(page.next) ? NULL : uuid_text(&op->arena, page.next));
	return NULL;
}

/* Another user's mail gives the same error as a mail that does not exist. */
static struct error *find_own(struct admin_request *request, const struct user_info *user,
	struct repository_mail *ret_mail)
{
	struct op *op = &request->op;
	struct uuid id;
	bool is_own = false;
	struct error *err = uuid_parse(request->parts[4], &id)
				    ? repository_get(op, request->context->store,
					      SLICE(REPOSITORY_QUARANTINE), id, ret_mail)
				    : op_fail(op, ERR_NOT_FOUND, "this is not the id of a mail");
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	if (!err && is_recent(ret_mail, user))
		TRY(is_for(request, ret_mail, user->account, &is_own));
	return is_own ? NULL : op_fail(op, ERR_NOT_FOUND, "the user has no such quarantined mail");
}

static struct error *release_own(struct admin_request *request)
{
	struct op *op = &request->op;
	struct user_info user;
	struct repository_mail mail = {0};
	struct memory_reservation memory;
	size_t index;
	bool is_held = false;
	TRY(admin_path_user(request, &user));
	TRY(find_own(request, &user, &mail));
	TRY(find_releasable(request, &mail, user.account, &index));
	if (index == mail.recipient_count)
		return op_fail(
			op, ERR_DENIED, "only the server's administrator can release this mail");

	TRY(admission_reserve_memory(op, 0, mail.envelope.size, &memory));
	struct error *err = repository_read_content(op, request->context->store, &mail);
	if (!err)
		err = release_spam(op, request->context->delivery, request->context->rules, &mail,
			index, &is_held);
	memory_release(&memory);
	if (!err && is_held)
		return op_fail(op, ERR_EXISTS,
			"another check has stopped this mail; ask your administrator");
	return err;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/repositories/{repository}/mails/{mail}/preview", ADMIN_ADMIN, ADMIN_SERVER, 200, preview, "Shows the text of a mail in a repository, and lists its attachments", NULL, NULL, preview_fields, .is_audited = true},
	{"GET", "v1/users/{address}/quarantine", ADMIN_OPERATE, ADMIN_PATH_DOMAIN, 200, list_own, "Lists the quarantined mail for one user", NULL, NULL, own_fields, NULL, true, .is_audited = true},
	{"POST", "v1/users/{address}/quarantine/{mail}/release", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, release_own, "Releases one user's copy of a mail that was quarantined as spam"},
};
/* clang-format on */
const struct admin_routes admin_preview_routes = ADMIN_ROUTES(routes);
