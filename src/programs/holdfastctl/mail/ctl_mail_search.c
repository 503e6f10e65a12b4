/* holdfastctl mail: searches across mailboxes, and recalls, puts back and exports the hits. */

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/file.h"
#include "jobs/migrate/files/zip_file.h"
#include "programs/holdfastctl/ctl_run.h"

static const struct ctl_column hit_columns[] = {{"USER", "address", CTL_TEXT},
	{"MAILBOX", "mailbox", CTL_TEXT}, {"RECEIVED", "received_us", CTL_DATE},
	{"READ", "read", CTL_TEXT}, {"ANSWERED", "answered", CTL_TEXT},
	{"DELETED", "deleted", CTL_TEXT}, {"FORWARDS", "forwards", CTL_TEXT},
	{"STATE", "state", CTL_TEXT}, {"FROM", "from", CTL_TEXT}, {"SUBJECT", "subject", CTL_TEXT},
	{0}};
static const struct ctl_column search_columns[] = {{"SEARCH", "search", CTL_TEXT},
	{"MADE", "created_us", CTL_DATE}, {"BY", "by", CTL_TEXT}, {"SCOPE", "scope", CTL_TEXT},
	{"HITS", "hits", CTL_NUMBER}, {"COMPLETE", "complete", CTL_TEXT},
	{"TERMS", "terms", CTL_TEXT}, {0}};

static const char *path_of(struct op *op, const char *search, const char *rest)
{
	return arena_printf(
		&op->arena, "v1/mail-searches/%s%s", ctl_encode(&op->arena, search), rest);
}

static int get(struct ctl *ctl, const char *search, const char *rest, struct ctl_reply *ret_reply)
{
	return ctl_ask(&ctl->op, ctl->socket_path, "GET", path_of(&ctl->op, search, rest), NULL,
		ret_reply);
}

static struct error *add_hits(struct op *op, json_t *page, void *result)
{
	json_array_extend(json_object_get(result, "messages"), json_object_get(page, "hits"));
	json_object_set_new(result, "withheld",
		json_integer(ctl_number_of(result, "withheld") + ctl_number_of(page, "withheld")));
	if (ctl_number_of(page, "withheld"))
		json_object_set_new(result, "complete", json_false());
	return NULL;
}

/* Fetches the search, and adds all its hits as the field "messages". */
static int get_result(struct ctl *ctl, const char *search, struct ctl_reply *ret_reply)
{
	int code = get(ctl, search, "", ret_reply);
	if (code)
		return code;
	json_object_set_new(ret_reply->json, "messages", json_array());
	struct error *err = ctl_each_page(&ctl->op, ctl->socket_path, "GET",
		path_of(&ctl->op, search, "/hits?"), NULL, add_hits, ret_reply->json);
	return err ? ctl_complain(&ctl->op, err) : EXIT_SUCCESS;
}

static int judge_result(const json_t *result)
{
	if (json_is_true(json_object_get(result, "complete")))
		return EXIT_SUCCESS;
	if (json_is_true(json_object_get(result, "finished")))
		fprintf(stderr,
			"holdfastctl: the result is incomplete (unreadable messages: %lld, failed "
			"accounts: %lld, withheld: %lld)\n",
			ctl_number_of(result, "unreadable"), ctl_number_of(result, "failed"),
			ctl_number_of(result, "withheld"));
	else
		fputs("holdfastctl: the result is incomplete, because the search has not "
		      "finished\n",
			stderr);
	return EXIT_FAILURE;
}

static void warn_of_waiting(const json_t *waiting)
{
	const bool is_complete = json_is_true(json_object_get(waiting, "complete"));
	const json_int_t queued = ctl_number_of(waiting, "queued");
	const json_int_t quarantined = ctl_number_of(waiting, "quarantined");
	if (queued || quarantined || !is_complete)
		fprintf(stderr,
			"holdfastctl: a recall leaves %s%lld queued and %lld quarantined copies; "
			"see "
			"holdfastctl queue and holdfastctl repository\n",
			is_complete ? "" : "at least ", queued, quarantined);
}

static int print_result(struct ctl *ctl, const char *search)
{
	AUTO_REPLY(result);
	AUTO_REPLY(waiting);
	int code = get_result(ctl, search, &result);
	code = code ? code : get(ctl, search, "/waiting", &waiting);
	if (code)
		return code;

	json_object_set(result.json, "waiting", waiting.json);
	if (ctl->wants_json) {
		ctl_print_json(result.json);
	} else {
		ctl_print_table(json_object_get(result.json, "messages"), hit_columns);
		printf("Search %s: %lld found, %lld read.\n",
			json_member_text(result.json, "search"), ctl_number_of(result.json, "hits"),
			ctl_number_of(result.json, "read"));
	}
	(void)fflush(stdout);
	warn_of_waiting(waiting.json);
	return judge_result(result.json);
}

static int show(struct ctl *ctl)
{
	return print_result(ctl, ctl->arguments[0]);
}

static int search(struct ctl *ctl)
{
	AUTO_REPLY(started);
	AUTO_REPLY(ended);
	int code = ctl_call(ctl, 0, NULL, &started);
	if (code)
		return code;
	const char *id = json_member_text(started.json, "search");
	const char *task =
		arena_printf(&ctl->op.arena, "/tasks/%s", ctl_announce_task(ctl, started.json));
	struct error *err = ctl_follow_task(ctl, path_of(&ctl->op, id, task), &ended);
	if (err)
		return ctl_complain(&ctl->op, err);

	if (*json_member_text(ended.json, "error"))
		fprintf(stderr, "holdfastctl: %s\n", json_member_text(ended.json, "error"));
	return print_result(ctl, id);
}

static int recall(struct ctl *ctl)
{
	AUTO_REPLY(started);
	AUTO_REPLY(result);
	AUTO_REPLY(waiting);
	int code = ctl_call(ctl, 0, NULL, &started);
	if (code)
		return code;
	const int outcome = ctl_await_task(ctl, ctl_announce_task(ctl, started.json));

	(void)fflush(stdout);
	code = get(ctl, ctl->arguments[0], "", &result);
	code = code ? code : get(ctl, ctl->arguments[0], "/waiting", &waiting);
	if (code)
		return code;
	warn_of_waiting(waiting.json);
	return judge_result(result.json) ? EXIT_FAILURE : outcome;
}

/* ---- Export ---- */

struct exporting {
	struct ctl *ctl;
	struct zip_file zip;
	struct buf sums; /* in the format of sha256sum(1) */
	size_t exported, left_out;
};

static void digest_text(struct slice content, char ret_hex[static SHA256_HEX_SIZE + 1])
{
	uint8_t digest[SHA256_SIZE];
	sha256_of(content, digest);
	sha256_hex(digest, ret_hex);
}

static struct error *add_file(struct op *op, struct exporting *e, const char *name,
	struct slice content, uint64_t time_us)
{
	char digest[SHA256_HEX_SIZE + 1];
	digest_text(content, digest);
	buf_printf(&e->sums, "%s  %s\n", digest, name);
	return zip_add(op, &e->zip,
		&(struct zip_entry){slice_from_cstr(name), .content = content, .time_us = time_us});
}

/* Adds "file" or "error" to the hit. The file is named by the hit's id, because addresses and
 * subjects are not safe in file names. */
static struct error *export_hit(struct op *op, struct exporting *e, json_t *hit)
{
	AUTO_REPLY(reply);
	const char *id = json_member_text(hit, "id"), *expected = json_member_text(hit, "sha256");
	char digest[SHA256_HEX_SIZE + 1];
	TRY(ctl_request(op, e->ctl->socket_path, "GET",
		path_of(op, e->ctl->arguments[0], arena_printf(&op->arena, "/hits/%s", id)), NULL,
		&reply));
	digest_text(reply.text, digest);
	const char *fault = ctl_fault(&reply);
	if (!fault && *expected && strcmp(digest, expected) != 0)
		fault = "its content differs from what the search has read";
	if (fault) {
		fprintf(stderr, "holdfastctl: %s is left out: %s\n", id, fault);
		json_object_set_new(hit, "error", json_string(fault));
		e->left_out++;
		return NULL;
	}

	const char *name = arena_printf(&op->arena, "messages/%s.eml", id);
	json_object_set_new(hit, "file", json_string(name));
	e->exported++;
	return add_file(op, e, name, reply.text, (uint64_t)ctl_number_of(hit, "received_us"));
}

static struct error *write_archive(struct op *op, struct exporting *e, json_t *result)
{
	json_t *hits = json_object_get(result, "messages");
	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < json_array_size(hits); i++)
		TRY(op_release(op, mark, export_hit(op, e, json_array_get(hits, i))));
	if (e->left_out)
		json_object_set_new(result, "complete", json_false());
	json_object_set_new(result, "left_out", json_integer((json_int_t)e->left_out));

	char *manifest = json_dumps(result, JSON_INDENT(2));
	struct error *err =
		add_file(op, e, "manifest.json", slice_from_cstr(manifest), clock_realtime_us());
	free(manifest);
	TRY(err);
	TRY(zip_add(op, &e->zip,
		&(struct zip_entry){SLICE("SHA256SUMS"), .content = buf_as_slice(&e->sums),
			.time_us = clock_realtime_us()}));
	TRY(zip_finish(op, &e->zip));
	return file_sync_name(op, e->ctl->arguments[1]);
}

static int export(struct ctl *ctl)
{
	AUTO_REPLY(result);
	const char *path = ctl->arguments[1];
	int code = get_result(ctl, ctl->arguments[0], &result);
	if (code)
		return code;
	struct exporting e = {
		ctl, {open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600)}, buf_heap()};
	if (e.zip.fd < 0)
		return ctl_complain(&ctl->op, file_fail(&ctl->op, "create", path));

	code = judge_result(result.json);
	struct error *err = write_archive(&ctl->op, &e, result.json);
	close(e.zip.fd);
	buf_done(&e.sums);
	if (err) {
		if (unlink(path) != 0)
			err = op_wrap(&ctl->op, err, "an unfinished file is left");
		return ctl_complain(&ctl->op, err);
	}
	json_auto_t *counts = json_pack("{s:I, s:I}", "exported", (json_int_t)e.exported,
		"left_out", (json_int_t)e.left_out);
	ctl_print(ctl, counts);
	return e.left_out ? EXIT_FAILURE : code;
}

/* clang-format off */
const struct ctl_command ctl_mail_search_commands[] = {
	{"mail", "search", "SCOPE{scope} TERM{terms}... [--since TIME{since_us}] [--deleted{deleted}]",
		{"POST /v1/mail-searches", "GET /v1/mail-searches/{search}/tasks/{task}", "GET /v1/mail-searches/{search}", "GET /v1/mail-searches/{search}/hits", "GET /v1/mail-searches/{search}/waiting"},
		"Searches the mailboxes of a SCOPE, which is all, a domain or tenant:NAME, and shows who has read each hit. A TERM is from:, to:, subject:, date: or text: followed by words. --deleted also searches the vault. It exits with 1 if the result is incomplete.",
		"example.org from:bank.example subject:invoice --since 2d --deleted", .run = search},
	{"mail", "list", "", {"GET /v1/mail-searches"},
		"Lists the searches of the last 90 days.",
		"", .list = "searches", .columns = search_columns},
	{"mail", "show", "SEARCH", {"GET /v1/mail-searches/{search}", "GET /v1/mail-searches/{search}/hits", "GET /v1/mail-searches/{search}/waiting"},
		"Shows the hits of an earlier search, and what a recall has done with each.",
		"0198c5b2-7a10-7c3e-9f21-5d0e8b6a4c17", .run = show},
	{"mail", "recall", "SEARCH", {"POST /v1/mail-searches/{search}/recall", "GET /v1/tasks/{task}", "GET /v1/mail-searches/{search}", "GET /v1/mail-searches/{search}/waiting"},
		"Removes the hits of a search, and the copies that users have made since. Users cannot restore them. It exits with 1 if a mailbox may still have a copy.",
		"0198c5b2-7a10-7c3e-9f21-5d0e8b6a4c17", .run = recall},
	{"mail", "put-back", "SEARCH", {"POST /v1/mail-searches/{search}/put-back", "GET /v1/tasks/{task}"},
		"Reverses a recall, as long as the vault has the mail.",
		"0198c5b2-7a10-7c3e-9f21-5d0e8b6a4c17", .starts_task = true},
	{"mail", "export", "SEARCH FILE", {"GET /v1/mail-searches/{search}", "GET /v1/mail-searches/{search}/hits", "GET /v1/mail-searches/{search}/hits/{hit}"},
		"Writes the hits of a search to a new ZIP file, with a manifest and SHA-256 checksums. It exits with 1 if any mail is left out.",
		"0198c5b2-7a10-7c3e-9f21-5d0e8b6a4c17 case.zip", .run = export},
	{0},
};
/* clang-format on */
