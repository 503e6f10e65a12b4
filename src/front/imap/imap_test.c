#include "testing/test.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "users/directory/accounts.h"
#include "users/auth/local_backend.h"
#include "users/auth/password.h"
#include "base/clock.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "front/imap/imap.h"
#include "testing/mail_world.h"
#include "testing/two_sites.h"
#include "net/net.h"
#include "net/session/session_settings.h"

#define ALICE "alice@example.org"
/* An operation reuses its view of an account for one second. */
#define READ_IS_OLD_NS (1100 * NS_PER_MS)

struct world {
	struct mail_world mail;
	struct two_sites sites; /* instead of `mail`; the client is in dc2, the home is dc1 */
	struct local_backend logins;
	struct imap_context context;
	struct net *net;
	int client;
	char heard[8192];  /* the last response */
	bool falls_silent; /* the store goes down after the next commit */
};

static void committed(void *context, struct account_id account, uint64_t modseq)
{
	struct world *w = context;
	if (!w->falls_silent)
		return;
	w->falls_silent = false;
	fault_set_down(w->mail.engine, true);
	clock_sleep_ns(READ_IS_OLD_NS);
}

static void say(struct world *w, const char *text)
{
	assert_int_equal(send(w->client, text, strlen(text), MSG_NOSIGNAL), strlen(text));
}

/* Reads up to a line that starts with `begin`. */
static void hear(struct world *w, const char *begin)
{
	size_t have = 0, line = 0;
	while (have + 1 < sizeof(w->heard)) {
		assert_int_equal(recv(w->client, w->heard + have, 1, 0), 1);
		w->heard[++have] = '\0';
		if (w->heard[have - 1] != '\n')
			continue;
		if (strncmp(w->heard + line, begin, strlen(begin)) == 0)
			return;
		line = have;
	}
	fail_msg("there is no end of it");
}

/* True for OK. */
static bool when_asked(struct world *w, const char *command)
{
	say(w, "a ");
	say(w, command);
	say(w, "\r\n");
	hear(w, "a ");
	return strstr(w->heard, "a OK ") != NULL;
}

static void given_settings(void)
{
	AUTO_OP(op, "test");
	const struct setting *tables[] = {
		net_settings, session_settings, password_settings, imap_settings};
	for (size_t t = 0; t < ARRAY_SIZE(tables); t++)
		for (const struct setting *row = tables[t]; row->name; row++) {
			const char *value = row->default_value;
			if (strcmp(row->name, "password.memory") == 0)
				value = "64 KiB";
			else if (strcmp(row->name, "imap.risk_stale_mailboxes") == 0)
				value = "yes";
			assert_null(setting_store(&op, row, slice_from_cstr(value)));
		}
}

static void given_alice(struct mail_world *mail, struct accounts *accounts)
{
	struct password_record password;
	assert_null(password_make(&mail->op, SLICE("holdfast"), true, &password));
	assert_null(domain_create(&mail->op, accounts, SLICE("example.org")));
	assert_null(user_create(&mail->op, accounts, SLICE(ALICE), &password, &mail->account));
}

static int connect_to(uint16_t port)
{
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	struct sockaddr_in address = {.sin_family = AF_INET,
		.sin_port = htons(port),
		.sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	const struct timeval limit = {.tv_sec = 20};
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
	assert_int_equal(connect(fd, (const struct sockaddr *)&address, sizeof(address)), 0);
	return fd;
}

static void log_in(struct world *w)
{
	AUTO_OP(op, "test");
	w->logins = local_backend_of(w->context.accounts);
	w->context.auth = &w->logins.backend;
	lanes_start(false);
	assert_null(net_new(&op, &w->net));
	assert_null(session_listen(&op, w->net, &imap_protocol, "127.0.0.1:0", false, &w->context));
	net_start(w->net);
	w->client = connect_to(net_last_port(w->net));
	hear(w, "* OK");
	assert_true(when_asked(w, "LOGIN " ALICE " holdfast"));
}

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	*w = (struct world){0};
	struct engine *engine = fault_engine_new(memory_engine_new(true), 1);
	engine->is_shared = true;
	mail_world_open(&w->mail, engine, NULL, 0);
	mail_store_listen(w->mail.store, committed, w);
	w->context.store = w->mail.store;
	w->context.accounts = accounts_new(w->mail.store);
	given_alice(&w->mail, w->context.accounts);
	log_in(w);
	*state = w;
	return 0;
}

static int set_up_two_sites(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	*w = (struct world){0};
	two_sites_open(&w->sites);
	struct mail_world *home = &w->sites.nodes[0];
	struct accounts *at_home = accounts_new(home->store);
	given_alice(home, at_home);
	mail_store_set_quota(home->store, NULL, NULL);
	accounts_free(at_home);
	w->context.store = w->sites.nodes[1].store;
	w->context.accounts = accounts_new(w->context.store);
	log_in(w);
	assert_true(when_asked(w, "APPEND INBOX {8+}\r\n\r\nbody\r\n"));
	two_sites_copy(&w->sites, 0, home->account);
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	close(w->client);
	net_stop_accepting(w->net);
	sessions_stop();
	net_stop(w->net);
	lanes_stop();
	net_free(w->net);
	accounts_free(w->context.accounts);
	if (w->sites.model)
		two_sites_close(&w->sites);
	else
		mail_world_close(&w->mail);
	free(w);
	return 0;
}

/* The store goes down after the command's commit, so the command succeeds but its update cannot be
 * read. */
static void then_it_is_done(struct world *w, const char *command)
{
	w->falls_silent = true;
	bool is_ok = when_asked(w, command);
	assert_false(w->falls_silent);
	fault_set_down(w->mail.engine, false);
	if (!is_ok)
		fail_msg("%s: %s", command, w->heard);
}

static void a_committed_command_succeeds_if_its_update_fails(void **state)
{
	struct world *w = *state;
	assert_true(when_asked(w, "APPEND INBOX {1+}\r\nA"));
	assert_true(when_asked(w, "SELECT INBOX (CONDSTORE)"));
	then_it_is_done(w, "APPEND INBOX {1+}\r\nA");
	then_it_is_done(w, "COPY 1 INBOX");
	then_it_is_done(w, "STORE 1 +FLAGS (\\Deleted)");
	then_it_is_done(w, "EXPUNGE");
	assert_true(when_asked(w, "NOOP"));
	assert_non_null(strstr(w->heard, "* 2 EXISTS"));
	then_it_is_done(w, "MOVE 1 Archive");
	assert_true(when_asked(w, "NOOP"));
	assert_non_null(strstr(w->heard, "* 1 EXPUNGE"));
}

static void select_many(struct world *w)
{
	const struct mailbox_id inbox = mail_world_status(&w->mail, "INBOX").id;
	assert_true(when_asked(w, "APPEND INBOX (\\Deleted) {1+}\r\nA"));
	for (uint32_t count = 1; count <= 2 * CHUNK_OF_MESSAGES; count *= 2) {
		struct uid_set all = {.arena = &w->mail.op.arena};
		struct copy_result result;
		uid_set_add_range(&all, 1, count);
		assert_null(mailbox_copy(
			&w->mail.op, w->mail.store, w->mail.account, inbox, &all, inbox, &result));
	}
	assert_true(when_asked(w, "SELECT INBOX"));
}

static void a_partly_done_command_closes_the_session(void **state)
{
	struct world *w = *state;
	select_many(w);
	fault_on_call(w->mail.engine, FAULT_CAS, 2, FAULT_REFUSED);
	say(w, "a STORE 1:* +FLAGS.SILENT (\\Seen)\r\n");
	hear(w, "* BYE [UNAVAILABLE]");
	assert_null(strstr(w->heard, "a NO"));
	assert_int_equal(mail_world_status(&w->mail, "INBOX").unseen, 2048 - CHUNK_OF_MESSAGES);
}

/* The commit is applied, its reply is lost, and the store cannot be read afterwards. */
static void an_uncertain_outcome_closes_the_session_without_a_tagged_reply(void **state)
{
	struct world *w = *state;
	static const char *const commands[] = {"APPEND INBOX {1+}\r\nA", "COPY 1 Archive",
		"UID MOVE 1 Archive", "REPLACE 1 INBOX {1+}\r\nB", "STORE 1 +FLAGS (\\Deleted)",
		"EXPUNGE", "CREATE New"};
	uint64_t budget_ms = commit_settings.resolve_budget_ms;
	commit_settings.resolve_budget_ms = 0;
	assert_true(when_asked(w, "APPEND INBOX {1+}\r\nA"));
	for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
		char more;
		assert_true(when_asked(w, "SELECT INBOX"));
		fault_on_call(w->mail.engine, FAULT_CAS, 1, FAULT_UNCERTAIN_APPLIED);
		say(w, arena_printf(&w->mail.op.arena, "a %s\r\n", commands[i]));
		hear(w, "* BYE [UNAVAILABLE]");
		assert_null(strstr(w->heard, "a NO"));
		assert_int_equal(recv(w->client, &more, 1, 0), 0);
		close(w->client);
		mail_store_work(&w->mail.op, w->mail.store);
		w->client = connect_to(net_last_port(w->net));
		hear(w, "* OK");
		assert_true(when_asked(w, "LOGIN " ALICE " holdfast"));
	}
	commit_settings.resolve_budget_ms = budget_ms;
	assert_true(when_asked(w, "STATUS Archive (MESSAGES)"));
	assert_non_null(strstr(w->heard, "(MESSAGES 2)"));
}

static void then_answer_has(struct world *w, const char *command, const char *text)
{
	if (command)
		when_asked(w, command);
	if (!strstr(w->heard, text))
		fail_msg("no \"%s\" in: %s", text, w->heard);
}

#define REFUSAL "a NO [UNAVAILABLE] The account is read-only until its home"

static void a_mailbox_is_read_only_while_its_home_is_away(void **state)
{
	struct world *w = *state;
	two_sites_cut(&w->sites, true);
	then_answer_has(w, "SELECT INBOX", "a OK [READ-ONLY]");
	then_answer_has(w, NULL, "[PERMANENTFLAGS ()]");
	then_answer_has(w, NULL, "* OK [UNAVAILABLE] The account is read-only");
	then_answer_has(w, "FETCH 1 BODY[]", "body\r\n)\r\na OK");
	then_answer_has(w, "STORE 1 +FLAGS (\\Seen)", REFUSAL);
	then_answer_has(w, "EXPUNGE", REFUSAL);
	then_answer_has(w, "COPY 1 Archive", REFUSAL);
	then_answer_has(w, "CREATE New", REFUSAL);
	then_answer_has(w, "APPEND INBOX {1+}\r\nA", REFUSAL);
	two_sites_cut(&w->sites, false);
	then_answer_has(w, "STORE 1 +FLAGS (\\Seen)", "a OK");
	then_answer_has(w, NULL, "* OK [READ-WRITE]");
}

static void a_session_from_before_the_cut_reads_until_the_takeover(void **state)
{
	struct world *w = *state;
	then_answer_has(w, "SELECT INBOX", "a OK [READ-WRITE]");
	two_sites_cut(&w->sites, true);
	then_answer_has(w, "FETCH 1 BODY[]", "body\r\n)\r\na OK");
	then_answer_has(w, "STORE 1 +FLAGS (\\Seen)", REFUSAL);
	two_sites_fail_over(&w->sites, 1);
	then_answer_has(w, "NOOP", "* BYE The selected mailbox was deleted or replaced");
}

static void a_session_is_closed_rather_than_shown_an_older_copy(void **state)
{
	struct world *w = *state;
	struct mail_world *home = &w->sites.nodes[0], *here = &w->sites.nodes[1];
	const struct append_request request = {
		.account = home->account, .path = SLICE("INBOX"), .content = SLICE("B")};
	struct append_result result;
	two_sites_cut(&w->sites, true);
	assert_null(mailbox_append(&home->op, home->store, &request, &result));
	two_sites_cut(&w->sites, false);
	then_answer_has(w, "SELECT INBOX", "* 2 EXISTS");
	two_sites_cut(&w->sites, true);
	commit_forget_heads(here->store->commit);
	say(w, "a FETCH 1:* FLAGS\r\n");
	hear(w, "* BYE [UNAVAILABLE] Only an older copy");
	assert_null(strstr(w->heard, "EXPUNGE"));
}

#define ON_TWO_SITES(name) cmocka_unit_test_setup_teardown(name, set_up_two_sites, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_committed_command_succeeds_if_its_update_fails, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_uncertain_outcome_closes_the_session_without_a_tagged_reply, set_up,
			tear_down),
		cmocka_unit_test_setup_teardown(
			a_partly_done_command_closes_the_session, set_up, tear_down),
		ON_TWO_SITES(a_mailbox_is_read_only_while_its_home_is_away),
		ON_TWO_SITES(a_session_from_before_the_cut_reads_until_the_takeover),
		ON_TWO_SITES(a_session_is_closed_rather_than_shown_an_older_copy),
	};
	given_settings();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
