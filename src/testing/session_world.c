#include "testing/session_world.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "mta/dispatch/outbound.h"
#include "mta/intake/outbox.h"
#include "mta/limits/counter.h"
#include "mta/queue/steps.h"
#include "mta/rules/rules.h"
#include "mta/scan/scan.h"
#include "net/session/session.h"
#include "programs/runtime/all_settings.h"
#include "programs/runtime/listeners.h"
#include "programs/runtime/logins.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "testing/resolver_memory.h"
#include "users/auth/password.h"
#include "users/directory/accounts.h"
#include "users/directory/addresses/rewriting.h"
#include "users/scripts/filters.h"

#define HOST "mail.example.org"

/* No delay or counter may carry over from one input to the next. */
static const char *const settings[][2] = {
	{"HOLDFAST__IMAP__HIDDEN_CAPABILITIES", ""},
	{"HOLDFAST__SERVER__NAME", HOST},
	{"HOLDFAST__OUTBOUND__ENABLED", "yes"},
	{"SSL_CERT_FILE", "/dev/null"}, /* parsing the system's would take most of the time */
	{"HOLDFAST__NET__REACTORS", "1"},
	{"HOLDFAST__AUTH__FAILURE_DELAY", "0"},
	{"HOLDFAST__PASSWORD__MEMORY", "64 KiB"},
	{"HOLDFAST__PASSWORD__ROUNDS", "1"},
	{"HOLDFAST__PASSWORD__OFFER_SCRAM", "yes"},
};

static const char *const messages[] = {
	"From: b@example.net\r\nSubject: Hello\r\nMessage-ID: <1@example.net>\r\n\r\n.Text\r\n",
	("From: =?utf-8?q?B=C3=B6b?= <bob@example.org>\r\nSubject: Re: Hello\r\n"
	 "Date: 1 Jan 2026 00:00 +0000\r\nReferences: <1@example.net>\r\n\r\nMore\r\n"),
	("Subject: Parts\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n"
	 "--b\r\nContent-Type: text/html\r\nContent-Transfer-Encoding: base64\r\n\r\nPHA+SGk=\r\n"
	 "--b\r\nContent-Type: message/rfc822\r\n\r\nSubject: Inner\r\n\r\nText\r\n--b--\r\n"),
};

/* What all sessions of the process share. */
static struct {
	struct op op;
	struct config *config;
	struct net *net;
	struct fronts fronts;
	uint16_t ports[FUZZED_COUNT];
	struct password_record password;
} server;

/* What each session gets for itself. */
struct site {
	struct mail_world mail;
	struct memory_resolver dns;
	struct accounts *accounts;
	struct filters *filters;
	struct scanners *scanners;
	struct rules *rules;
	struct outbound *outbound;
	struct logins *logins;
};

static void must(const struct error *err)
{
	if (!err)
		return;
	fprintf(stderr, "the set-up failed: %s\n", error_chain(&server.op.arena, err));
	abort();
}

/* Ends all threads before the leak check. Clang 14's LeakSanitizer skips a running thread that has
 * the ID of an ended one, and reports its memory as leaked. IDs repeat in a long run. */
static void stop_server(void)
{
	net_stop(server.net);
	lanes_stop();
}

static void start_server(void)
{
	struct op *op = &server.op;
	const struct {
		const struct protocol *protocol;
		void *context;
	} fronts[FUZZED_COUNT] = {
		[FUZZED_SMTP] = {&smtp_protocol, &server.fronts.smtp},
		[FUZZED_SUBMISSION] = {&submission_protocol, &server.fronts.smtp},
		[FUZZED_LMTP] = {&lmtp_protocol, &server.fronts.smtp},
		[FUZZED_IMAP] = {&imap_protocol, &server.fronts.imap},
		[FUZZED_POP3] = {&pop3_protocol, &server.fronts.pop3},
		[FUZZED_MANAGESIEVE] = {&managesieve_protocol, &server.fronts.managesieve},
	};

	op_init(op, "fuzz");
	signal(SIGPIPE, SIG_IGN);
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
		setenv(settings[i][0], settings[i][1], 1);
	server.config = server_config_new();
	must(config_load(op, server.config, NULL));
	log_set_level(LOG_LEVEL_ERROR);
	must(password_make(op, SLICE("holdfast"), true, &server.password));

	must(net_new(op, &server.net));
	for (size_t i = 0; i < FUZZED_COUNT; i++) {
		must(session_listen(op, server.net, fronts[i].protocol, "127.0.0.1:0", false,
			fronts[i].context));
		server.ports[i] = net_last_port(server.net);
	}
	lanes_start(false);
	net_start(server.net);
	if (atexit(stop_server))
		abort();
}

static void add_users(struct site *site)
{
	struct op *op = &site->mail.op;
	const struct slice addresses[] = {
		SLICE("alice@example.org"), SLICE("bob@example.org"), SLICE("far@example.net")};
	must(domain_create(op, site->accounts, SLICE("example.org")));
	for (size_t i = 0; i < 2; i++) {
		const struct new_user user = {
			.address = addresses[i], .password = &server.password, .quota.count = 2000};
		must(user_add(op, site->accounts, &user, i ? NULL : &site->mail.account));
	}
	must(alias_set(op, site->accounts, SLICE("staff@example.org"), addresses, 2));
	must(forward_set(op, site->accounts, addresses[1], addresses + 1, 2));

	for (size_t i = 0; i < ARRAY_SIZE(messages); i++) {
		struct append_result result;
		const struct append_request request = {.account = site->mail.account,
			.path = SLICE("INBOX"),
			.content = slice_from_cstr(messages[i])};
		must(mailbox_append(op, site->mail.store, &request, &result));
	}
}

/* Opens the rules, the scripts and the queue, whose workers never start. */
static void open_mail_path(struct site *site)
{
	struct op *op = &site->mail.op;
	struct resolver *resolver = &site->dns.resolver;
	site->dns = memory_resolver_in(&op->arena);
	memory_resolver_add(&site->dns, SLICE("example.net"), DNS_TXT,
		(struct dns_record){SLICE("v=spf1 +all")});
	memory_resolver_add(&site->dns, SLICE("_dmarc.example.com"), DNS_TXT,
		(struct dns_record){SLICE("v=DMARC1; p=quarantine")});

	must(filters_open(op, site->mail.store, &site->filters));
	must(scanners_open(op, HOST, resolver, &site->scanners));
	const struct rules_options rules = {.store = site->mail.store,
		.scanners = site->scanners,
		.accounts = site->accounts,
		.resolver = resolver,
		.server_name = HOST};
	must(rules_open(op, &rules, &site->rules));

	const struct outbound_options outbound = {.store = site->mail.store,
		.filters = site->filters,
		.accounts = site->accounts,
		.resolver = resolver,
		.rules = site->rules,
		.server_name = HOST};
	must(outbound_open(op, &outbound, &site->outbound));
}

static void open_site(struct site *site)
{
	mail_world_open(&site->mail, memory_engine_new(true), NULL, KIB(1));
	struct mail_store *store = site->mail.store;
	struct accounts *accounts = site->accounts = accounts_new(store);
	add_users(site);
	open_mail_path(site);
	must(logins_open(&site->mail.op, accounts, site->rules, &site->logins));

	const struct auth_backend *auth = logins_backend(site->logins);
	server.fronts = (struct fronts){
		.imap = {.store = store, .accounts = accounts, .auth = auth},
		.pop3 = {.store = store, .accounts = accounts, .auth = auth},
		.managesieve = {.store = store, .auth = auth},
		.smtp = {.resolver = &site->dns.resolver, .auth = auth, .rules = site->rules},
	};
	server.fronts.smtp.delivery = (struct delivery_service){.store = store,
		.accounts = accounts,
		.queue = outbound_queue(site->outbound),
		.filters = site->filters,
		.server_name = HOST,
		.send_outgoing = outgoing_queue,
		.sent = sent_counter_new(accounts)};
}

static void close_site(struct site *site)
{
	outbound_close(site->outbound);
	sent_counter_free(server.fronts.smtp.delivery.sent);
	logins_close(site->logins);
	rules_close(site->rules);
	scanners_close(site->scanners);
	filters_close(site->filters);
	accounts_free(site->accounts);
	mail_world_close(&site->mail);
}

/* Reads while it writes, because the server stops reading when its replies are not taken. */
static void talk(int client, struct slice input)
{
	char reply[KIB(16)];
	for (bool is_sending = true;;) {
		struct pollfd ready = {client, is_sending ? POLLIN | POLLOUT : POLLIN};
		if (poll(&ready, 1, -1) < 0)
			continue; /* libFuzzer's timer */

		if (ready.revents == POLLOUT) {
			const ssize_t sent = send(client, input.ptr, input.len, MSG_DONTWAIT);
			input = slice_from(input, sent < 0 ? input.len : (size_t)sent);
			is_sending = input.len != 0;
			if (!is_sending)
				shutdown(client, SHUT_WR);
			continue;
		}

		const ssize_t length = read(client, reply, sizeof(reply));
		if (length <= 0)
			return;
		if (getenv("HOLDFAST_FUZZ_REPLIES"))
			fwrite(reply, 1, (size_t)length, stdout);
	}
}

static bool has_sessions(void)
{
	AUTO_OP(op, "fuzz");
	struct session_info *sessions;
	size_t count;
	session_list(&op, &sessions, &count);
	return count != 0;
}

static void run_session(enum fuzzed_front front, struct slice input)
{
	const struct sockaddr_in address = {
		AF_INET, htons(server.ports[front]), {htonl(INADDR_LOOPBACK)}};
	const int client = socket(AF_INET, SOCK_STREAM, 0);
	if (connect(client, (const struct sockaddr *)&address, sizeof(address)) && errno != EINTR)
		must(op_fail(&server.op, ERR_UNAVAILABLE, "connect: %s", strerror(errno)));
	talk(client, input);
	close(client);

	while (has_sessions())
		sched_yield();
}

/* Gives Alice a script that sends mail of its own, depending on the header fields. */
static void add_script(void)
{
	run_session(FUZZED_MANAGESIEVE,
		SLICE("AUTHENTICATE \"PLAIN\" \"AGFsaWNlQGV4YW1wbGUub3JnAGhvbGRmYXN0\"\r\n"
		      "PUTSCRIPT \"a\" \"require [\\\"vacation\\\", \\\"reject\\\"];"
		      "if exists \\\"Away\\\" { vacation \\\"Away\\\"; }"
		      "if exists \\\"Reject\\\" { reject \\\"No\\\"; }"
		      "if exists \\\"Redirect\\\" { redirect \\\"far@example.net\\\"; }\"\r\n"
		      "SETACTIVE \"a\"\r\n"));
}

void session_world_run(enum fuzzed_front front, struct slice input)
{
	struct site site = {0};
	if (!server.net)
		start_server();
	open_site(&site);
	if (front <= FUZZED_LMTP) {
		must(queue_keep_leases(&site.mail.op, outbound_queue(site.outbound)));
		add_script();
	}

	run_session(front, input);
	close_site(&site);
	/* The store has no faults, so an error in the log is a bug that the input has found. */
	if (log_error_count())
		abort();
}
