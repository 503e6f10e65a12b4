/* Fuzzes the parsers of the routes file, MTA-STS records and policies, and addresses. */

#include <stdlib.h>

#include "mta/transport/job.h"
#include "mta/transport/sts.h"

static void check_address(struct op *op, struct slice address)
{
	struct transport_recipient result = {.address = address};
	struct job_recipient recipient = {.result = &result};
	struct transport_attempt attempt = {.content = address};
	struct job job = {.op = op,
		.attempt = &attempt,
		.route = &(struct route){.is_inbound = true},
		.recipients = &recipient,
		.count = 1};
	job_prepare(&job);
	if (recipient.state != RECIPIENT_WAITING)
		return;
	for (size_t i = 0; i < recipient.path.len; i++)
		if ((uint8_t)recipient.path.ptr[i] < ' ')
			abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct slice input = slice_of(data, size);
	struct routes routes = {0};
	if (!routes_parse(&op, input, &routes)) {
		(void)routes_find(&routes, SLICE("example.org"), SLICE("example.net"));
		/* No route can name the empty domain, so a match would be an open relay. */
		if (routes_find_inbound(&routes, SLICE("")))
			abort();
	}

	struct dns_record record = {.data = input};
	struct slice id;
	if (sts_parse_records(&(struct dns_answer){.records = &record, .count = 1}, &id) &&
		id.len > STS_ID_MAX)
		abort();
	struct sts_policy policy;
	if (sts_parse_policy(input, &policy))
		(void)sts_allows_host(&policy, SLICE("mx.example.net"));
	check_address(&op, input);
	return 0;
}
