/* Derives what clients are told, and the MTA-STS policy, from the settings. */

#include "programs/runtime/discovery.h"

#include <netinet/in.h>

#include "base/buf.h"
#include "base/digest.h"
#include "users/directory/account.h"
#include "net/endpoint.h"
#include "net/net.h"

static struct {
	const char *host, *mx;
	bool has_autoconfig, has_standard_ports;
	int sts_mode;
	uint64_t max_age_ms;
} discovery;

static const char *const sts_modes[] = {"disabled", "none", "testing", "enforce", NULL};

/* clang-format off */
const struct setting discovery_settings[] = {
	{"autoconfig.enabled", SETTING_BOOL, &discovery.has_autoconfig, .default_value = "yes",
		.help = "Serve the settings for mail programs on the JMAP listeners: autoconfig for Thunderbird and others, Autodiscover for Outlook, and an Apple profile."},
	{"autoconfig.host", SETTING_TEXT, &discovery.host, .default_value = "",
		.help = "The host name that autoconfig gives to clients. In a cluster, it is the name that all nodes share. Empty uses server.name."},
	{"autoconfig.standard_ports", SETTING_BOOL, &discovery.has_standard_ports, .default_value = "no",
		.help = "Give clients each protocol's standard port instead of the listener's, for a load balancer that maps ports."},
	{"mta_sts.mode", SETTING_CHOICE, &discovery.sts_mode, .default_value = "disabled", .choices = sts_modes,
		.help = "The mode of the MTA-STS policy that the JMAP listeners serve for our domains. disabled serves no policy."},
	{"mta_sts.mx", SETTING_LIST, &discovery.mx, .default_value = "",
		.help = "The MX hosts of the policy, separated by commas; *.example.org is allowed. If server.name is among them, they are also the MX records to publish. Empty uses server.name."},
	{"mta_sts.max_age", SETTING_DURATION, &discovery.max_age_ms, .default_value = "7 d", .min = 1000, .max = 31557600000,
		.help = "How long other servers cache the policy."},
	{},
};

static const struct {
	const char *setting;
	unsigned standard_port; /* 0: there is none */
} services[CLIENT_SERVICE_COUNT] = {
	[CLIENT_IMAP_TLS] = {"imap.listen_tls", 993},
	[CLIENT_IMAP] = {"imap.listen", 143},
	[CLIENT_POP3_TLS] = {"pop3.listen_tls", 995},
	[CLIENT_POP3] = {"pop3.listen", 110},
	[CLIENT_SUBMISSION_TLS] = {"submission.listen_tls", 465},
	[CLIENT_SUBMISSION] = {"submission.listen", 587},
	[CLIENT_JMAP_TLS] = {"jmap.listen_tls", 443},
	[CLIENT_SELF_SERVICE_TLS] = {"admin.self_service_listen_tls", 0},
};
/* clang-format on */

static struct error *write_policy(struct op *op, struct buf *out)
{
	struct slice rest = slice_from_cstr(discovery.mx ? discovery.mx : net_server_name());
	struct slice item, name;
	buf_printf(out, "version: STSv1\r\nmode: %s\r\n", sts_modes[discovery.sts_mode]);
	while (slice_split(&rest, ',', &item)) {
		item = slice_trim(item);
		size_t wildcard = slice_starts_with(item, SLICE("*.")) ? 2 : 0;
		TRY(domain_normalise(op, slice_from(item, wildcard), &name));
		buf_printf(out, "mx: %s" SLICE_FMT "\r\n", wildcard ? "*." : "", SLICE_ARG(name));
	}
	buf_printf(out, "max_age: %llu\r\n", (unsigned long long)(discovery.max_age_ms / 1000));
	return NULL;
}

struct error *discovery_check(struct op *op, const char **ret_setting)
{
	struct buf policy = buf_in(&op->arena);
	struct slice host;
	*ret_setting = "autoconfig.host";
	if (discovery.host)
		TRY(domain_normalise(op, slice_from_cstr(discovery.host), &host));
	*ret_setting = "mta_sts.mx";
	return discovery.sts_mode ? write_policy(op, &policy) : NULL;
}

bool discovery_has_shared_name(void)
{
	return discovery.host != NULL;
}

static struct error *find_port(
	struct op *op, const struct config *config, enum client_service service, unsigned *ret_port)
{
	struct endpoint *endpoints;
	size_t count;
	TRY(endpoints_resolve(
		op, config_value(config, services[service].setting), &endpoints, &count));
	/* The port is at the same offset for IPv4 and IPv6. */
	*ret_port = count ? ntohs(((const struct sockaddr_in *)&endpoints->address)->sin_port) : 0;
	if (count && discovery.has_standard_ports && services[service].standard_port)
		*ret_port = services[service].standard_port;
	return NULL;
}

/* Returns the host name to configure clients with. It is empty if autoconfig is off, there is no
 * certificate, or the name is not a valid host name. */
static struct slice find_host(struct op *op, const struct config *config)
{
	const char *name = discovery.host ? discovery.host : net_server_name();
	struct slice host;
	bool is_usable = discovery.has_autoconfig && *config_value(config, "tls.certificate") &&
			 !domain_normalise(op, slice_from_cstr(name), &host);
	return is_usable ? host : SLICE_NONE;
}

struct error *discovery_setup(
	struct op *op, const struct config *config, struct client_setup *ret_setup)
{
	struct buf policy = buf_in(&op->arena);
	uint8_t digest[SHA256_SIZE];
	char hex[SHA256_HEX_SIZE + 1];
	*ret_setup = (struct client_setup){.host = find_host(op, config), .mx_hosts = discovery.mx};
	for (enum client_service i = 0; i < CLIENT_SERVICE_COUNT; i++)
		TRY(find_port(op, config, i, &ret_setup->ports[i]));
	if (!discovery.sts_mode)
		return NULL;
	TRY(write_policy(op, &policy));
	sha256_of(buf_as_slice(&policy), digest);
	sha256_hex(digest, hex);
	ret_setup->sts_id = arena_printf(&op->arena, "%.16s", hex);
	return NULL;
}

static const char *answer_outlook(struct arena *arena, const void *setup, struct slice body)
{
	return client_setup_autodiscover(arena, setup, body);
}

struct error *discovery_documents(
	struct op *op, const struct client_setup *setup, const struct http_document **ret_documents)
{
	struct arena *arena = &op->arena;
	struct http_document *next = ARENA_ARRAY(arena, struct http_document, 7);
	struct buf policy = buf_in(arena);
	*ret_documents = next;
	if (setup->host.len) {
		const char *text = client_setup_autoconfig(arena, setup);
		*next++ = (struct http_document){"/mail/config-v1.1.xml", "text/xml", text};
		*next++ = (struct http_document){
			"/.well-known/autoconfig/mail/config-v1.1.xml", "text/xml", text};
		*next++ = (struct http_document){AUTODISCOVER_PATH, "text/xml",
			answer_outlook(arena, setup, SLICE_NONE), answer_outlook, setup};
	}
	if (setup->host.len && (setup->ports[CLIENT_IMAP_TLS] || setup->ports[CLIENT_IMAP]))
		*next++ = (struct http_document){"/mail/apple.mobileconfig", APPLE_PROFILE_TYPE,
			client_setup_apple_profile(arena, setup, NULL)};
	if (discovery.sts_mode) {
		TRY(write_policy(op, &policy));
		*next++ = (struct http_document){"/.well-known/mta-sts.txt", "text/plain",
			arena_cstr(arena, buf_as_slice(&policy))};
	}
	if (setup->ports[CLIENT_SELF_SERVICE_TLS]) {
		struct slice host =
			setup->host.len ? setup->host : slice_from_cstr(net_server_name());
		const char *page = arena_printf(arena, "https://" SLICE_FMT ":%u/", SLICE_ARG(host),
			setup->ports[CLIENT_SELF_SERVICE_TLS]);
		*next++ = (struct http_document){"/", "text/plain", page, .location = page};
	}
	*next = (struct http_document){0};
	return NULL;
}
