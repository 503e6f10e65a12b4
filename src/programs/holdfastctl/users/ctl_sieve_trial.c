/* holdfastctl sieve test: runs a script on a mail file, without a server. */

#include <jansson.h>
#include <stdlib.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/escape.h"
#include "base/text_file.h"
#include "format/text/charset.h"
#include "format/mbox.h"
#include "programs/holdfastctl/ctl_run.h"
#include "format/sieve/message.h"
#include "format/sieve/sieve.h"

#define MAIL_BYTES_MAX MIB(256)
#define REDIRECTS_MAX 4

struct script_file {
	const char *path;
	struct sieve_program *program;
	struct script_file *next;
};

struct trial {
	const char *script_path, *mail_path;
	struct sieve_input input;
	struct sieve_folder *folders;
	size_t folder_count;
	struct script_file *files;
	struct sieve_problem problem; /* why `invalid_path` did not compile */
	const char *invalid_path;
};

static void add_folder(struct trial *trial, struct op *op, struct slice path)
{
	static const char *const uses[] = {"Archive", "Drafts", "Junk", "Sent", "Trash"};
	struct sieve_folder *folder = &trial->folders[trial->folder_count++];
	folder->path = path;
	for (size_t i = 0; i < ARRAY_SIZE(uses); i++)
		if (slice_equal(path, slice_from_cstr(uses[i])))
			folder->special_use = slice_printf(&op->arena, "\\%s", uses[i]);
}

static struct slice without_brackets(const char *text)
{
	struct slice address = text ? slice_from_cstr(text) : SLICE_NONE;
	bool has = slice_starts_with(address, SLICE("<")) && slice_ends_with(address, SLICE(">"));
	return has ? slice_range(address, 1, address.len - 1) : address;
}

static struct error *read_mail(struct op *op, const char *path, struct slice *ret_content)
{
	struct slice text;
	TRY(text_file_read(op, path, MAIL_BYTES_MAX, &text));
	struct slice rest = text;
	struct mbox_message first;
	if (mbox_next(&rest, MBOX_AUTO, &first))
		*ret_content = mbox_content(&op->arena, first.body, first.format);
	else
		*ret_content = lines_with_crlf(&op->arena, text);
	return NULL;
}

/* The first address of the first of these two fields that the mail has; empty for "<>". */
static struct slice address_in(
	struct message_view *view, struct slice name, struct slice other_name)
{
	struct view_field *field = view_find(view_header(view), name, NULL);
	if (!field)
		field = view_find(view_header(view), other_name, NULL);
	const struct view_address *all;
	return field && view_addresses(view, field, &all) ? all[0].all : SLICE_NONE;
}

static void complete_envelope(struct op *op, struct sieve_input *input)
{
	struct message_view view = message_view_of(&op->arena, input->content);
	if (!input->sender.ptr)
		input->sender = address_in(&view, SLICE("Return-Path"), SLICE("From"));
	if (!input->recipient.len)
		input->recipient = address_in(&view, SLICE("Delivered-To"), SLICE("To"));
	if (!input->recipient.len)
		input->recipient = SLICE("user@example.org");
	struct view_address to = view_envelope_address(&op->arena, input->recipient);
	struct slice user = slice_range(to.local, 0, slice_find_char(to.local, '+'));
	input->user = input->recipient;
	if (user.len && user.len < to.local.len)
		input->user = slice_printf(
			&op->arena, SLICE_FMT "@" SLICE_FMT, SLICE_ARG(user), SLICE_ARG(to.domain));
}

static struct error *load_script(struct op *op, struct trial *trial, const char *path,
	const struct sieve_program **ret_program)
{
	struct script_file *file = trial->files;
	while (file && strcmp(file->path, path) != 0)
		file = file->next;
	if (!file) {
		struct slice source;
		TRY(text_file_read(op, path, 4 * SIEVE_SCRIPT_MAX, &source));
		file = ARENA_NEW(&op->arena, struct script_file);
		*file = (struct script_file){
			path, sieve_compile(op, source, &trial->problem), trial->files};
		trial->files = file;
	}
	*ret_program = file->program;
	if (file->program)
		return NULL;
	trial->invalid_path = path;
	return op_fail(op, ERR_INVALID, "%s:%u:%u: %s", path, trial->problem.line,
		trial->problem.column, trial->problem.text);
}

static struct error *list_folders(
	struct op *op, void *context, const struct sieve_folder **ret_all, size_t *ret_count)
{
	const struct trial *trial = context;
	*ret_all = trial->folders;
	*ret_count = trial->folder_count;
	return NULL;
}

/* A script name has no slash, so this stays in the folder of the script. */
static struct error *include_beside(struct op *op, void *context, struct slice name, bool is_global,
	const struct sieve_program **ret_program)
{
	struct trial *trial = context;
	const char *slash = strrchr(trial->script_path, '/');
	int folder_len = slash ? (int)(slash + 1 - trial->script_path) : 0;
	static const char *const endings[] = {".sieve", ""};
	*ret_program = NULL;
	for (size_t i = 0; i < ARRAY_SIZE(endings) && !is_global; i++) {
		const char *path = arena_printf(&op->arena, "%.*s" SLICE_FMT "%s", folder_len,
			trial->script_path, SLICE_ARG(name), endings[i]);
		if (access(path, F_OK) == 0)
			return load_script(op, trial, path, ret_program);
	}
	return NULL;
}

static json_t *json_text(struct arena *arena, struct slice text)
{
	if (!utf8_is_valid(text))
		text = charset_decode(arena, SLICE("utf-8"), text);
	return json_stringn(text.len ? text.ptr : "", text.len);
}

static json_t *json_texts(struct arena *arena, const struct slice *texts, size_t count)
{
	json_t *array = json_array();
	for (size_t i = 0; i < count; i++)
		json_array_append_new(array, json_text(arena, texts[i]));
	return array;
}

static const char *name_of(const struct sieve_action *action)
{
	static const char *const names[] = {[SIEVE_STORE] = "fileinto",
		[SIEVE_REDIRECT] = "redirect",
		[SIEVE_REJECT] = "reject",
		[SIEVE_VACATION] = "vacation",
		[SIEVE_NOTIFY] = "notify",
		[SIEVE_REMEMBER] = "remember"};
	if (action->kind == SIEVE_STORE && !action->folder.len)
		return "keep";
	return action->is_ereject ? "ereject" : names[action->kind];
}

static bool has_new_message(const struct trial *trial, const struct sieve_action *action)
{
	return action->content.len && action->content.ptr != trial->input.content.ptr;
}

static json_t *json_action(
	struct arena *arena, const struct trial *trial, const struct sieve_action *action)
{
	json_t *json = json_pack("{s:s, s:o, s:o, s:i}", "action", name_of(action), "text",
		json_text(arena, sieve_action_text(arena, action)), "script",
		json_text(arena, action->script), "line", (int)action->line);
	if (action->kind == SIEVE_STORE)
		json_object_update_new(
			json, json_pack("{s:o, s:o, s:b, s:b, s:o}", "folder",
				      json_text(arena, action->folder), "flags",
				      json_texts(arena, action->flags, action->flag_count),
				      "implicit", action->is_implicit, "create", action->creates,
				      "special_use", json_text(arena, action->special_use)));
	if (action->recipient_count)
		json_object_update_new(json,
			json_pack("{s:o, s:o}", "sender", json_text(arena, action->sender),
				"recipients",
				json_texts(arena, action->recipients, action->recipient_count)));
	if (action->kind == SIEVE_REJECT)
		json_object_set_new(json, "reason", json_text(arena, action->reason));
	if (action->key.len)
		json_object_set_new(json, "seconds", json_integer((json_int_t)action->seconds));
	if (has_new_message(trial, action))
		json_object_set_new(json, "message", json_text(arena, action->content));
	return json;
}

static bool is_discarded(const struct sieve_result *result)
{
	for (size_t i = 0; i < result->count; i++) {
		enum sieve_action_kind kind = result->actions[i].kind;
		if (kind == SIEVE_STORE || kind == SIEVE_REDIRECT || kind == SIEVE_REJECT)
			return false;
	}
	return true;
}

static json_t *json_problem(
	struct arena *arena, const char *stage, struct slice script, struct sieve_problem problem)
{
	if (!problem.text)
		return json_null();
	return json_pack("{s:s, s:o, s:i, s:i, s:o}", "stage", stage, "script",
		json_text(arena, script), "line", (int)problem.line, "column", (int)problem.column,
		"message", json_text(arena, slice_from_cstr(problem.text)));
}

static void print_json(json_t *json)
{
	ctl_print_json(json);
	json_decref(json);
}

static void print_result_as_json(
	struct arena *arena, const struct trial *trial, const struct sieve_result *result)
{
	json_t *actions = json_array();
	for (size_t i = 0; i < result->count; i++)
		json_array_append_new(actions, json_action(arena, trial, &result->actions[i]));
	print_json(json_pack("{s:o, s:b, s:s?, s:o}", "actions", actions, "discarded",
		is_discarded(result), "note", result->note, "error",
		json_problem(arena, "run", result->problem_script, result->problem)));
}

/* Of an edited message only the header is shown. */
static void print_message(struct arena *arena, const struct sieve_action *action)
{
	struct slice rest = action->content, line;
	while (rest.len && slice_split(&rest, '\n', &line)) {
		line.len -= slice_ends_with(line, SLICE("\r"));
		if (!line.len && (action->kind == SIEVE_STORE || action->kind == SIEVE_REDIRECT))
			break;
		struct buf text = buf_in(arena);
		buf_append(&text, SLICE("    | "));
		escape_text(&text, line, "");
		printf(SLICE_FMT "\n", SLICE_ARG(text));
	}
}

static void print_result(
	struct arena *arena, const struct trial *trial, const struct sieve_result *result)
{
	if (result->problem.text)
		fprintf(stderr, "holdfastctl: " SLICE_FMT ":%u:%u: runtime error: %s\n",
			SLICE_ARG(result->problem_script), result->problem.line,
			result->problem.column, result->problem.text);
	for (size_t i = 0; i < result->count; i++) {
		struct slice text = sieve_action_text(arena, &result->actions[i]);
		printf(SLICE_FMT "\n", SLICE_ARG(text));
		if (has_new_message(trial, &result->actions[i]))
			print_message(arena, &result->actions[i]);
	}
	if (is_discarded(result))
		puts("discard");
	if (result->note)
		puts(result->note);
}

static struct error *run_trial(struct op *op, struct trial *trial, struct sieve_result *ret_result)
{
	struct sieve_script script = {.name = slice_from_cstr(trial->script_path)};
	TRY(load_script(op, trial, trial->script_path, &script.program));
	TRY(read_mail(op, trial->mail_path, &trial->input.content));
	const struct sieve_host host = {
		.folders = list_folders, .include = include_beside, .context = trial};
	struct sieve_input input = trial->input;
	complete_envelope(op, &input);
	input.scripts = &script;
	input.script_count = 1;
	input.server_name = SLICE("localhost");
	input.now_us = clock_realtime_us();
	input.max_redirects = REDIRECTS_MAX;
	input.may_send = true;
	input.host = &host;
	return sieve_run(op, &input, ret_result);
}

static int read_options(struct ctl *ctl, struct trial *trial)
{
	const json_t *folders = json_object_get(ctl->options, "--folder");
	uint64_t spam_percent = ctl_number(ctl, "--spam-percent", 0);
	uint64_t virus_level = ctl_number(ctl, "--virus-level", 0);
	if (spam_percent > 100)
		return ctl_refuse(ctl, "--spam-percent must be a number from 0 to 100");
	if (virus_level > 5)
		return ctl_refuse(ctl, "--virus-level must be a number from 0 to 5");
	trial->input = (struct sieve_input){.sender = without_brackets(ctl_option(ctl, "--sender")),
		.recipient = without_brackets(ctl_option(ctl, "--recipient")),
		.is_spam_tested = ctl_has(ctl, "--spam-percent"),
		.spam_percent = (uint32_t)spam_percent,
		.virus_level = (uint32_t)virus_level};
	trial->folders =
		ARENA_ARRAY(&ctl->op.arena, struct sieve_folder, json_array_size(folders) + 1);
	add_folder(trial, &ctl->op, SLICE("INBOX"));
	for (size_t i = 0; i < json_array_size(folders); i++)
		add_folder(trial, &ctl->op,
			slice_from_cstr(json_string_value(json_array_get(folders, i))));
	return EXIT_SUCCESS;
}

static int test_script(struct ctl *ctl)
{
	struct op *op = &ctl->op;
	struct trial trial = {.script_path = ctl->arguments[0], .mail_path = ctl->arguments[1]};
	int code = read_options(ctl, &trial);
	if (code)
		return code;
	struct sieve_result result = {0};
	struct error *err = run_trial(op, &trial, &result);
	if (!err)
		(ctl->wants_json ? print_result_as_json : print_result)(
			&op->arena, &trial, &result);
	else if (ctl->wants_json && trial.invalid_path)
		print_json(json_pack("{s:o}", "error",
			json_problem(&op->arena, "compile", slice_from_cstr(trial.invalid_path),
				trial.problem)));
	else
		fprintf(stderr, "holdfastctl: %s\n", error_chain(&op->arena, err));
	for (struct script_file *file = trial.files; file; file = file->next)
		sieve_program_unref(file->program);
	if (err)
		return trial.invalid_path ? EX_DATAERR : EX_NOINPUT;
	return result.problem.text ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* clang-format off */
const struct ctl_command ctl_sieve_trial_commands[] = {
	{"sieve", "test", "SCRIPT MAIL [--sender ADDRESS] [--recipient ADDRESS] [--folder NAME]... [--spam-percent N] [--virus-level N]", {0},
		"Shows what a Sieve script would do with a mail file. It needs no server and changes nothing. The envelope is taken from the mail's header unless it is given; --folder names a folder that exists. Personal includes are read from the script's directory.",
		"filter.sieve sample.eml --recipient alice@example.org", .allows_empty = true, .run = test_script},
	{0},
};
/* clang-format on */
