/* The lookup of an MX host's CNAME. A real resolver has just cached that, so it rarely fails. */

#include "mta/transport/policy.h"

#include "mta/transport/settings.h"
#include "testing/resolver_memory.h"
#include "testing/test.h"

static void a_failed_lookup_of_an_alias_does_not_turn_dane_off(void **state)
{
	AUTO_OP(op, "test");
	struct memory_resolver dns = memory_resolver_in(&op.arena);
	struct job job = {.op = &op, .route = &(struct route){0}};
	const struct domain_policy domain = {.hosts.is_secure = true};
	const struct mail_host host = {.name = SLICE("mx.example.net"), .port = 25};
	const struct host_addresses addresses = {.canonical_name = SLICE("mx.unsigned.test")};
	struct tls_policy policy;
	struct host_failure setback;
	transport_config.uses_dane = true;
	assert_true(
		policy_choose(&job, &dns.resolver, &domain, &host, &addresses, &policy, &setback));

	memory_resolver_fail(&dns, host.name, DNS_CNAME);
	assert_false(
		policy_choose(&job, &dns.resolver, &domain, &host, &addresses, &policy, &setback));
	assert_string_equal(setback.status, "4.7.5");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_failed_lookup_of_an_alias_does_not_turn_dane_off),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
