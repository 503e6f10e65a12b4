/* holdfastctl queue. */

#include <stdio.h>
#include <stdlib.h>

#include "programs/holdfastctl/ctl_run.h"

static const struct ctl_column list_columns[] = {{"ID", "id", CTL_TEXT},
	{"ACCEPTED", "accepted_us", CTL_DATE}, {"SIZE", "bytes", CTL_SIZE},
	{"SENDER", "sender", CTL_TEXT}, {"RECIPIENT", "recipient", CTL_TEXT},
	{"STATE", "state", CTL_TEXT}, {"ATTEMPTS", "attempts", CTL_NUMBER},
	{"NEXT ATTEMPT", "next_attempt_us", CTL_DATE}, {"LOGIN", "login", CTL_TEXT},
	{"LAST REPLY", "last_reply", CTL_TEXT}, {0}};

static bool has_filter(const struct ctl *ctl)
{
	return json_object_size(ctl->options) > (ctl_has(ctl, "--all") ? 1U : 0U);
}

static int list_mail(struct ctl *ctl)
{
	return ctl_print_pages(
		ctl, has_filter(ctl) ? "No queued mail matches." : "The queue is empty.");
}

static void print_recipients(json_t *mail)
{
	const json_t *recipients = json_object_get(mail, "recipients");
	for (size_t i = 0; i < json_array_size(recipients); i++) {
		if (i)
			putchar('\n');
		ctl_print_fields(json_array_get(recipients, i));
	}
}

static int change_mail(struct ctl *ctl)
{
	json_auto_t *totals = json_object();
	if (!ctl->argument_count && !ctl_has(ctl, "--all") && !has_filter(ctl))
		return ctl_refuse(ctl, "give an id, a filter or --all");
	json_auto_t *ids = json_incref(json_object_get(ctl->body, "id"));
	int worst = ids ? EXIT_SUCCESS : ctl_add_up(ctl, NULL, totals);
	for (size_t i = 0; i < json_array_size(ids); i++) {
		json_object_set(ctl->body, "id", json_array_get(ids, i));
		int code = ctl_add_up(ctl, NULL, totals);
		worst = code ? code : worst;
	}
	json_int_t count = ctl_number_of(totals, "recipients");
	if (ctl->wants_json)
		printf("{\"recipients\": %lld}\n", count);
	else if (!worst || count)
		printf("%s mail for %lld recipient%s.\n", (const char *)ctl->command->context,
			count, count == 1 ? "" : "s");
	return worst;
}

#define FILTERS                                                              \
	"[--sender ADDRESS|DOMAIN{sender}] [--login ADDRESS|DOMAIN{login}] " \
	"[--recipient ADDRESS|DOMAIN{recipient}] [--state STATE{state}] "    \
	"[--older-than AGE{older_than_s}] [--submitted-by TENANT{submitted_by}]"

/* clang-format off */
const struct ctl_command ctl_queue_commands[] = {
	{"queue", "list", "[--all] " FILTERS, {"GET /v1/queue/mails"},
		"Lists each recipient that queued mail has yet to reach, with the last reply and the next attempt. In a filter, *TEXT* matches a part of an address. STATE is new, deferred, held, scheduled or damaged.",
		"--recipient example.net --state deferred",
		.defaults = CTL_JSON({"older_than_s": 0}), .run = list_mail, .list = "recipients", .columns = list_columns},
	{"queue", "show", "ID", {"GET /v1/queue/mails/{mail}"},
		"Shows every recipient of one queued mail.",
		"ID", .run = ctl_run_once, .print = print_recipients},
	{"queue", "subject", "ID", {"GET /v1/queue/mails/{mail}/subject"},
		"Shows the subject of one queued mail.",
		"ID", .run = ctl_run_once},
	{"queue", "flush", "[ID{id}...|--all{all}] " FILTERS, {"POST /v1/queue/flush"},
		"Attempts the mail now, unless it is held or scheduled.",
		"--recipient example.net",
		.defaults = CTL_JSON({"all": false, "older_than_s": 0}), .run = change_mail, .context = "Flushed"},
	{"queue", "hold", "[ID{id}...|--all{all}] " FILTERS, {"POST /v1/queue/hold"},
		"Keeps the mail in the queue, without expiry, until it is released.",
		"--sender alice@example.org",
		.defaults = CTL_JSON({"all": false, "older_than_s": 0}), .run = change_mail, .context = "Held"},
	{"queue", "release", "[ID{id}...|--all{all}] " FILTERS, {"POST /v1/queue/release"},
		"Ends the hold and attempts the mail. It does not override outbound.hold.",
		"--all", .defaults = CTL_JSON({"all": false, "older_than_s": 0}), .run = change_mail, .context = "Released"},
	{"queue", "delete", "[ID{id}...|--all{all}] " FILTERS, {"POST /v1/queue/delete"},
		"Deletes the mail without telling the sender. With --recipient, the message's other recipients are kept.",
		"ID", .defaults = CTL_JSON({"all": false, "older_than_s": 0}), .run = change_mail, .context = "Deleted"},
	{"queue", "bounce", "[ID{id}...|--all{all}] " FILTERS, {"POST /v1/queue/bounce"},
		"Returns the mail to its sender.",
		"--recipient example.net --older-than 2d",
		.defaults = CTL_JSON({"all": false, "older_than_s": 0}), .run = change_mail, .context = "Bounced"},
	{0},
};
/* clang-format on */
