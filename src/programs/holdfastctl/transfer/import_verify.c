/* Verifies an import: the account against the manifest, and the manifest against the source. */

#include <errno.h>
#include <unistd.h>

#include "programs/holdfastctl/ctl_client.h"
#include "programs/holdfastctl/transfer/import.h"
#include "jobs/migrate/flag_list.h"

struct verifying {
	const struct import_target *target;
	struct import_manifest manifest;
	struct import_verdict *verdict;
	struct ctl_progress progress;
};

static void report_notice(void *context, const char *what, const char *text)
{
	struct verifying *verifying = context;
	import_print(&verifying->progress, what, text);
}

static void report_difference(void *context, const char *what, const char *why)
{
	struct verifying *verifying = context;
	verifying->verdict->differences++;
	import_print(&verifying->progress, what, why);
}

/* `resource` ends in '?' or '&'. */
static struct error *get(struct op *op, const struct verifying *verifying, const char *resource,
	const char *folder, struct ctl_reply *ret_reply)
{
	*ret_reply = (struct ctl_reply){0};
	return ctl_request(op, verifying->target->socket_path, "GET",
		arena_printf(&op->arena, "v1/users/%s/%smailbox=%s",
			ctl_encode(&op->arena, verifying->target->address), resource,
			ctl_encode(&op->arena, folder)),
		NULL, ret_reply);
}

/* ---- The account ---- */

static uint64_t number_field(const json_t *object, const char *name)
{
	return (uint64_t)json_integer_value(json_object_get(object, name));
}

static const char *difference(
	struct op *op, const struct manifest_entry *entry, const struct ctl_reply *reply)
{
	const char *sha256 = json_string_value(json_object_get(reply->json, "sha256"));
	if (ctl_fault(reply))
		return ctl_fault(reply);
	/* Another UIDVALIDITY is accepted if the content matches, because a renewal of UIDVALIDITY
	 * keeps the UIDs. */
	if (!sha256 || strcmp(sha256, entry->sha256) != 0)
		return entry->uidvalidity == number_field(reply->json, "uidvalidity")
			       ? "the content differs"
			       : "the UIDVALIDITY differs";
	if (!flag_list_equal(entry->flags,
		    flags_from_json(&op->arena, json_object_get(reply->json, "flags"))))
		return "the flags differ";
	if (entry->received_us && entry->received_us != number_field(reply->json, "received_us"))
		return "the date differs";
	return NULL;
}

static struct error *verify_entry(
	struct op *op, struct verifying *verifying, const struct manifest_entry *entry)
{
	struct ctl_reply reply;
	TRY(get(op, verifying, arena_printf(&op->arena, "messages/%u?", entry->uid),
		entry->key.folder, &reply));
	const char *found = difference(op, entry, &reply);
	ctl_progress_report(&verifying->progress, ++verifying->verdict->messages, "messages");
	if (found)
		report_difference(verifying,
			arena_printf(&op->arena, "UID %u in %s", entry->uid, entry->key.folder),
			found);
	json_decref(reply.json);
	return NULL;
}

/* ---- The source ---- */

static struct error *verify_message(
	struct op *op, void *context, const struct file_message *message)
{
	struct verifying *verifying = context;
	const struct manifest_entry *entry =
		import_entry(op, &verifying->manifest, import_key(&op->arena, message));
	if (!entry)
		report_difference(verifying, message->where,
			arena_printf(&op->arena, "not imported into %s", message->folder));
	else if (!flag_list_equal(entry->flags, message->flags))
		report_difference(verifying, message->where,
			"the source has other flags than were imported; import again");
	return NULL;
}

static struct error *verify_empty_folder(struct op *op, void *context, const char *folder)
{
	struct ctl_reply reply;
	TRY(get(op, context, "messages?limit=1&", folder, &reply));
	if (ctl_fault(&reply))
		report_difference(context, folder, ctl_fault(&reply));
	json_decref(reply.json);
	return NULL;
}

/* Compares a source with the manifest. With `may_be_gone`, a missing source is no difference,
 * because it may have been removed after a complete import. */
static struct error *verify_source(struct op *op, struct verifying *verifying,
	const struct file_source *source, bool may_be_gone)
{
	const struct file_visitor visitor = {
		verify_message, verify_empty_folder, report_difference, report_notice, verifying};
	if (may_be_gone && access(source->path, F_OK) != 0 && errno == ENOENT) {
		report_notice(verifying, source->path,
			"the source no longer exists, so it was not checked; its last import was "
			"complete");
		return NULL;
	}
	struct error *err = file_source_read(op, source, &visitor);
	if (!err || (err->kind != ERR_INVALID && err->kind != ERR_NOT_FOUND))
		return err;
	report_difference(verifying, err->message,
		"if the source has moved, give its path with --maildir or --mbox");
	return NULL;
}

static struct error *verify_all(
	struct op *op, struct verifying *verifying, const struct file_source *source)
{
	const struct import_manifest *manifest = &verifying->manifest;
	for (const struct manifest_entry *entry = manifest->first; entry; entry = entry->next) {
		struct arena_mark mark = arena_mark(&op->arena);
		if (!entry->is_replaced)
			TRY(verify_entry(op, verifying, entry));
		arena_release(&op->arena, mark);
	}
	if (source)
		return verify_source(op, verifying, source, false);
	if (!manifest->origins)
		report_notice(verifying, manifest->path,
			"the manifest names no Maildir or mbox, so only its own messages were "
			"checked; give the source with --maildir or --mbox");
	for (const struct manifest_origin *origin = manifest->origins; origin;
		origin = origin->next)
		TRY(verify_source(op, verifying, &origin->source, !origin->is_incomplete));
	return NULL;
}

struct error *import_verify(struct op *op, const struct import_target *target,
	const struct file_source *source, struct import_verdict *ret_verdict)
{
	struct verifying verifying = {.target = target, .verdict = ret_verdict};
	*ret_verdict = (struct import_verdict){0};
	struct error *err = import_manifest_open(
		op, &verifying.manifest, target->manifest_path, target->address, false);
	if (!err)
		err = verify_all(op, &verifying, source);
	ctl_progress_end(&verifying.progress);
	struct error *unclosed = import_manifest_close(op, &verifying.manifest);
	return err ? err : unclosed;
}
