/* holdfastctl domain dns and domain diagnose: print a domain's DNS records, compare them with DNS,
 * and say why its mail may not arrive. */

#include <stdio.h>
#include <stdlib.h>

#include "base/escape.h"
#include "programs/holdfastctl/ctl_run.h"
#include "mta/mailauth/domain_dns.h"

static void print_finding(const json_t *record)
{
	const char *status = json_member_text(record, "status");
	printf("%-13s %-5s %s: %s\n", status, json_member_text(record, "purpose"),
		json_member_text(record, "name"), json_member_text(record, "explanation"));
	if (strcmp(status, "missing") == 0 || strcmp(status, "different") == 0)
		printf("    Expected: %s\n", json_member_text(record, "zone_line"));
}

/* Prints the result of a check that has no DNS record to show. `result` may be NULL. */
static void print_result(const json_t *result, const char *purpose)
{
	if (result)
		printf("%-13s %-5s %s: %s\n", json_member_text(result, "status"), purpose,
			json_member_text(result, "name"), json_member_text(result, "explanation"));
}

static bool is_fault(const json_t *result)
{
	return result && strcmp(json_member_text(result, "status"), "ok") != 0;
}

static void print_records(const json_t *answer, const char *domain, bool is_checked)
{
	const json_t *records = json_object_get(answer, "records");
	for (size_t i = 0; i < json_array_size(records); i++) {
		if (is_checked)
			print_finding(json_array_get(records, i));
		else
			puts(json_member_text(json_array_get(records, i), "zone_line"));
	}
	const json_t *optional = json_object_get(answer, "optional");
	print_result(json_object_get(answer, "reverse"), "ptr");
	print_result(json_object_get(answer, "tlsa"), "tlsa");
	print_result(json_object_get(answer, "hosted"), "mark");
	puts(DOMAIN_DNS_OPTIONAL_HEADING);
	for (size_t i = 0; i < json_array_size(optional); i++)
		puts(json_string_value(json_array_get(optional, i)));
	if (!json_is_true(json_object_get(answer, "signs")))
		printf("; The domain has no active DKIM key, so its mail is not signed. See "
		       "`holdfastctl dkim generate %s`.\n",
			domain);
}

static int show_records(struct ctl *ctl)
{
	AUTO_REPLY(reply);
	bool checks = ctl_has(ctl, "--check");
	int code = ctl_call(ctl, checks ? 1 : 0, NULL, &reply);
	if (code)
		return code;
	if (ctl->wants_json)
		ctl_print_json(reply.json);
	else
		print_records(reply.json, ctl->arguments[0], checks);
	bool differs = (checks && !json_is_true(json_object_get(reply.json, "matches"))) ||
		       is_fault(json_object_get(reply.json, "reverse")) ||
		       is_fault(json_object_get(reply.json, "hosted")) ||
		       is_fault(json_object_get(reply.json, "tlsa"));
	return differs ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* Findings quote other servers' text, which must not control the terminal. */
static void print_escaped(struct ctl *ctl, const char *label, const json_t *text)
{
	struct buf escaped = buf_in(&ctl->op.arena);
	escape_text(&escaped, json_slice(text), "");
	printf("%-13s " SLICE_FMT "\n", label, SLICE_ARG(escaped));
}

static void print_diagnosis(struct ctl *ctl, const json_t *answer)
{
	const json_t *findings = json_object_get(answer, "findings");
	const json_t *unchecked = json_object_get(answer, "unchecked");
	puts(json_array_size(findings) ? "The likeliest cause comes first."
				       : "No cause was found.");
	for (size_t i = 0; i < json_array_size(findings); i++)
		print_escaped(ctl, json_member_text(json_array_get(findings, i), "source"),
			json_object_get(json_array_get(findings, i), "text"));
	for (size_t i = 0; i < json_array_size(unchecked); i++)
		print_escaped(ctl, "not checked", json_array_get(unchecked, i));
}

static int diagnose(struct ctl *ctl)
{
	AUTO_REPLY(reply);
	int code = ctl_call(ctl, 0, NULL, &reply);
	if (code)
		return code;
	if (ctl->wants_json)
		ctl_print_json(reply.json);
	else
		print_diagnosis(ctl, reply.json);
	return json_array_size(json_object_get(reply.json, "findings")) ? EXIT_FAILURE
									: EXIT_SUCCESS;
}

/* clang-format off */
const struct ctl_command ctl_dns_commands[] = {
	{"domain", "dns", "DOMAIN [--check]", {"GET /v1/domains/{domain}/dns", "GET /v1/domains/{domain}/dns/check"},
		"Prints the MX, SPF, DKIM and DMARC records to publish, and the optional ones, in zone file syntax. With --check, compares the former and the PTR and TLSA records with DNS, explains each difference, and exits with 1 if there is one.",
		"example.org --check", .run = show_records},
	{"domain", "diagnose", "DOMAIN [--block-lists ZONES{block_lists}]", {"GET /v1/domains/{domain}/diagnosis"},
		"Says why the domain's mail may not arrive, from DNS, block lists, DMARC and TLS reports, and the refusals of the last 7 days. ZONES are separated by commas; the default is zen.spamhaus.org,bl.spamcop.net. It exits with 1 if it finds anything.",
		"example.org", .run = diagnose},
	{0},
};
/* clang-format on */
