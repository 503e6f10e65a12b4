/* The commands that monitor and steer a node. */

#include <stdlib.h>

#include "programs/holdfastctl/ctl_run.h"

static int add_input(struct ctl *ctl)
{
	json_auto_t *input =
		ctl->arguments[1] ? json_loads(ctl->arguments[1], 0, NULL) : json_object();
	if (!json_is_object(input))
		return ctl_refuse(ctl, "the input must be a JSON object");
	json_object_set(ctl->body, "input", input);
	return EXIT_SUCCESS;
}

static const struct ctl_column series_columns[] = {{"SERIES", "name", CTL_TEXT},
	{"UNIT", "unit", CTL_TEXT}, {"LAST", "last", CTL_NUMBER}, {0}};
static const struct ctl_column certificate_columns[] = {{"NAME", "name", CTL_TEXT},
	{"CERTIFICATE", "certificate", CTL_TEXT}, {"DNS", "dns", CTL_TEXT},
	{"EXPIRES", "expires_us", CTL_DATE}, {0}};
static const struct ctl_column uncertain_columns[] = {{"OPERATION", "operation", CTL_TEXT},
	{"ACCOUNT", "account", CTL_TEXT}, {"MODSEQ", "modseq", CTL_NUMBER},
	{"SINCE", "recorded_us", CTL_DATE}, {0}};
static const struct ctl_column level_columns[] = {{"KIND", "kind", CTL_TEXT},
	{"PRIMARY", "primary", CTL_TEXT}, {"FALLBACK", "fallback", CTL_TEXT},
	{"IN FORCE", "in_force", CTL_TEXT}, {"FOR (MS)", "in_force_ms", CTL_NUMBER},
	{"NEXT PROBE (MS)", "next_probe_ms", CTL_NUMBER}, {"PINNED", "pinned", CTL_TEXT},
	{"FAILURES", "failures", CTL_NUMBER}, {0}};
static const struct ctl_column node_columns[] = {{"NODE", "id", CTL_TEXT},
	{"NAME", "name", CTL_TEXT}, {"DATA CENTER", "data_center", CTL_TEXT},
	{"VERSION", "version", CTL_TEXT}, {"SINCE", "started_us", CTL_DATE},
	{"SILENT FOR (S)", "silent_s", CTL_NUMBER},
	{"HOST", "host", CTL_TEXT, .is_for_terminal = true}, {0}};
static const struct ctl_column consumer_columns[] = {{"CONSUMER", "name", CTL_TEXT},
	{"PENDING", "waiting", CTL_NUMBER}, {"RETRYING", "retrying", CTL_NUMBER},
	{"OLDEST (MS)", "oldest_ms", CTL_NUMBER}, {"DEAD LETTERS", "dead_letters", CTL_NUMBER},
	{"DONE", "done", CTL_NUMBER}, {"FAILURES", "failures", CTL_NUMBER},
	{"GAPS", "gaps", CTL_NUMBER}, {0}};

/* clang-format off */
const struct ctl_command ctl_node_commands[] = {
	{"status", "", "", {"GET /v1/status"},
		"Shows the node's version, engine and readiness.",
		""},
	{"alive", "", "", {"GET /health"},
		"Exits with 0 if the server process responds.",
		""},
	{"openapi", "", "", {"GET /openapi.json"},
		"Prints the OpenAPI description of the admin API.",
		"", .print = ctl_print_json},
	{"health", "", "", {"GET /v1/health"},
		"Lists problems that need attention. Exits with 1 if there are any.",
		""},
	{"suspects", "release", "", {"POST /v1/suspects/release"},
		"Lets this node try the mail again that it has set aside after crashes.",
		"", .done = "Released the mail for its next attempt."},
	{"overview", "", "", {"GET /v1/overview"},
		"Shows the figures of the web page's first screen.",
		""},
	{"history", "", "[MINUTES{minutes}]", {"GET /v1/history"},
		"Shows the latest value of each plotted series. --json prints all samples.",
		"60 --json", .list = "series", .columns = series_columns},
	{"certificate", "", "", {"GET /v1/certificate"},
		"Lists the names that clients and other servers use for this server, whether a certificate covers each, and whether its DNS record leads here.",
		"", .list = "names", .columns = certificate_columns},
	{"certificate", "reload", "", {"POST /v1/certificate/reload"},
		"Makes this node read its certificates and keys again. After an error, it keeps the old ones.",
		"", .done = "Reloaded the certificates."},
	{"certificate", "challenge", "RESPONSE{response}", {"POST /v1/certificate/challenges"},
		"Makes every node answer an HTTP-01 challenge at acme.listen, for a day. It is the hook for an ACME client.",
		"-- TOKEN.THUMBPRINT", .done = "Every node now answers the challenge."},
	{"ready", "", "", {"GET /ready"},
		"Exits with 0 if the node can accept mail.",
		""},
	{"metrics", "", "", {"GET /metrics"},
		"Prints the metrics in Prometheus text format.",
		""},
	{"uncertain", "list", "", {"GET /v1/uncertain"},
		"Lists writes whose outcome is unknown. The server resolves them automatically.",
		"", .list = "uncertain", .columns = uncertain_columns},
	{"uncertain", "show", "OPERATION", {"GET /v1/uncertain/{operation}"},
		"Shows one uncertain write.",
		"0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f"},
	{"uncertain", "resolve", "OPERATION", {"POST /v1/uncertain/{operation}/resolve"},
		"Tries to resolve an uncertain write now.",
		"0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f"},
	{"consistency", "status", "", {"GET /v1/consistency"},
		"Shows the consistency levels in use for reads, writes and deletes.",
		"", .list = "levels", .columns = level_columns},
	{"consistency", "pin", "read|write|delete primary|fallback{level}", {"PUT /v1/consistency/{kind}/pin"},
		"Keeps one kind of request at its primary or fallback level.",
		"read primary", .done = "Pinned $1 requests to the $2 level."},
	{"consistency", "release", "read|write|delete", {"DELETE /v1/consistency/{kind}/pin"},
		"Returns one kind of request to automatic fallback.",
		"read", .done = "Returned $1 requests to automatic fallback."},
	{"extension", "get", "NAME [INPUT{input}]", {"GET /v1/extensions/{extension}"},
		"Calls a function that a script has registered with holdfast.get.",
		"unread alice@example.org"},
	{"extension", "post", "NAME [JSON]", {"POST /v1/extensions/{extension}"},
		"Calls a function that a script has registered with holdfast.post.",
		"greet '{\"name\": \"Alice\"}'", .prepare = add_input},
	{"nodes", "", "", {"GET /v1/nodes"},
		"Lists the nodes seen in the last day and how long each has been silent.",
		"", .list = "nodes", .columns = node_columns},
	{"consumer", "list", "", {"GET /v1/consumers"},
		"Shows each consumer's backlog, retries and dead letters.",
		"", .list = "consumers", .columns = consumer_columns},
	{"bus", "status", "", {"GET /v1/bus"},
		"Shows whether RabbitMQ is connected, and notification counts.",
		""},
	{0},
};
/* clang-format on */
