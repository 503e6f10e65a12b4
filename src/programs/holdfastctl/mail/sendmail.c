/* Hands a message from standard input to this machine's SMTP listener. It has no queue. */

#include "programs/holdfastctl/mail/sendmail.h"

#include <curl/curl.h>
#include <errno.h>
#include <netinet/in.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/text_file.h"
#include "format/address.h"
#include "format/header.h"
#include "net/endpoint.h"
#include "net/net.h"
#include "programs/runtime/all_settings.h"

#define MESSAGE_MAX MIB(256)

struct call {
	struct op *op;
	const char *config_path;
	const char *sender, *full_name; /* NULL: not given */
	bool reads_recipients, ignores_dots, speaks_smtp;
	const char *domain; /* the domain for addresses that have none */
	struct curl_slist *recipients;
	char reply[256]; /* the server's last refusal */
};

static const char *program_of(const char *path)
{
	const char *slash = strrchr(path, '/');
	return slash ? slash + 1 : path;
}

bool sendmail_is_program(const char *path)
{
	const char *name = program_of(path);
	return strcmp(name, "sendmail") == 0 || strcmp(name, "mailq") == 0 ||
	       strcmp(name, "newaliases") == 0;
}

static int complain(int code, const char *text)
{
	fprintf(stderr, "sendmail: %s\n", text);
	return code;
}

/* ---- The message ---- */

/* Reads the message with CRLF line ends, and without the "From " line of an mbox. Returns false if
 * it cannot be read completely. */
static bool read_message(const struct call *call, struct buf *message)
{
	char *text = NULL;
	size_t capacity = 0;
	for (ssize_t len;
		message->len <= MESSAGE_MAX && (len = getline(&text, &capacity, stdin)) > 0;) {
		struct slice line = slice_of(text, (size_t)len);
		line.len -= slice_ends_with(line, SLICE("\n"));
		line.len -= slice_ends_with(line, SLICE("\r"));
		if (!call->ignores_dots && slice_equal(line, SLICE(".")))
			break;
		if (!message->len && slice_starts_with(line, SLICE("From ")))
			continue;
		buf_append(message, line);
		buf_append(message, SLICE("\r\n"));
	}
	free(text);
	return !ferror(stdin) && message->len <= MESSAGE_MAX;
}

static void put_quoted(struct buf *out, struct slice text)
{
	buf_append_char(out, '"');
	for (size_t i = 0; i < text.len; i++) {
		if (AT(text, i) == '"' || AT(text, i) == '\\')
			buf_append_char(out, '\\');
		buf_append_char(out, (unsigned char)AT(text, i) < ' ' ? ' ' : AT(text, i));
	}
	buf_append_char(out, '"');
}

static const char *path_of(const struct call *call, const struct header_address *address)
{
	struct buf out = buf_in(&call->op->arena);
	const char *local = arena_cstr(out.arena, address->local);
	if (strpbrk(local, "\r\n\t \"(),:;<>@[\\]"))
		put_quoted(&out, address->local);
	else
		buf_append(&out, address->local);
	buf_printf(&out, "@%s",
		address->host.len ? arena_cstr(out.arena, address->host) : call->domain);
	return arena_cstr(out.arena, buf_as_slice(&out));
}

/* Returns true for no host, localhost, or this machine's short name. The full name is left to the
 * server, because it may be a mail domain too. */
static bool is_this_machine(struct slice host)
{
	char name[256] = "";
	return !host.len || slice_equal_nocase(host, SLICE("localhost")) ||
	       (gethostname(name, sizeof(name) - 1) == 0 &&
		       slice_equal_nocase(host, slice_of(name, strcspn(name, "."))));
}

/* Adds the addresses in `text` as recipients. Mail for this machine's system users goes to the
 * postmaster, because Holdfast does not know those users. */
static void add_recipients(struct call *call, struct slice text)
{
	struct address_list list;
	address_list_parse(&call->op->arena, text, &list);
	for (const struct header_address *one = list.items; one < list.items + list.count; one++) {
		if (one->kind == ADDRESS_MAILBOX && one->local.len)
			call->recipients = curl_slist_append(call->recipients,
				is_this_machine(one->host) ? "postmaster" : path_of(call, one));
	}
}

static void put_author(struct buf *out, struct slice name, const char *address)
{
	buf_append(out, SLICE("From: "));
	if (name.len)
		put_quoted(out, name);
	buf_printf(out, " <%s>\r\n", address);
}

/* Copies the From field, and adds a domain if it has none. cron writes "From: root (Cron Daemon)",
 * which other servers refuse. */
static void put_from_field(const struct call *call, struct buf *out, struct header_field field)
{
	struct address_list list;
	address_list_parse(out->arena, field.value, &list);
	if (list.count == 1 && !list.items->host.len)
		put_author(out, list.items->name, path_of(call, list.items));
	else
		buf_append(out, field.raw);
}

static bool is_named(struct header_field field, const char *name)
{
	return slice_equal_nocase(field.name, slice_from_cstr(name));
}

static bool is_recipient_field(struct header_field field, const char *prefix)
{
	if (!slice_starts_with_nocase(field.name, slice_from_cstr(prefix)))
		return false;
	field.name = slice_from(field.name, strlen(prefix));
	return is_named(field, "To") || is_named(field, "Cc") || is_named(field, "Bcc");
}

static bool is_resent(struct slice rest)
{
	struct header_field field;
	while (header_next(&rest, &field) && field.name.len)
		if (is_recipient_field(field, "Resent-"))
			return true;
	return false;
}

/* Returns the message with a From field and without Bcc. The body begins at the first line that is
 * not a header field. The server adds Date and Message-ID. */
static struct slice complete(struct call *call, struct slice rest)
{
	struct buf out = buf_in(&call->op->arena);
	struct header_field field;
	bool has_author = false;
	const char *prefix = is_resent(rest) ? "Resent-" : "";
	for (struct slice next = rest; header_next(&next, &field) && field.name.len; rest = next) {
		if (call->reads_recipients && is_recipient_field(field, prefix))
			add_recipients(call, field.value);
		has_author |= is_named(field, "From");
		if (is_named(field, "From"))
			put_from_field(call, &out, field);
		else if (!is_named(field, "Bcc") && !is_named(field, "Resent-Bcc"))
			buf_append(&out, field.raw);
	}
	if (!has_author)
		put_author(&out, slice_from_cstr(call->full_name),
			*call->sender ? call->sender
				      : arena_printf(out.arena, "MAILER-DAEMON@%s", call->domain));
	if (!slice_starts_with(rest, SLICE("\r\n")))
		buf_append(&out, SLICE("\r\n"));
	buf_append(&out, rest);
	return buf_as_slice(&out);
}

static void choose_sender(struct call *call)
{
	struct address_list list;
	struct slice name;
	const struct passwd *user = getpwuid(getuid());
	bool has_mailname =
		!text_file_read(call->op, "/etc/mailname", 1024, &name) && slice_trim(name).len;
	call->domain =
		has_mailname ? arena_cstr(&call->op->arena, slice_trim(name)) : net_server_name();
	if (!call->sender)
		call->sender = user ? user->pw_name : "nobody";
	address_list_parse(&call->op->arena, slice_from_cstr(call->sender), &list);
	call->sender = list.count && list.items->local.len ? path_of(call, list.items) : "";
}

/* ---- SMTP ---- */

static struct error *find_port(struct call *call, struct config *config, unsigned *ret_port)
{
	struct endpoint *endpoints;
	size_t count;
	TRY(config_load(call->op, config, config_find(call->config_path)));
	TRY(endpoints_resolve(call->op, config_value(config, "smtp.listen"), &endpoints, &count));
	for (size_t i = 0; i < count; i++) {
		const struct sockaddr_in *at = (const struct sockaddr_in *)&endpoints[i].address;
		uint32_t address = ntohl(at->sin_addr.s_addr);
		*ret_port = ntohs(at->sin_port);
		if (at->sin_family == AF_INET &&
			(address == INADDR_ANY || address == INADDR_LOOPBACK))
			return NULL;
	}
	return op_fail(call->op, ERR_INVALID, "smtp.listen must include 127.0.0.1");
}

static size_t give_bytes(char *buffer, size_t size, size_t count, void *context)
{
	struct slice *rest = context;
	size_t len = MIN_OF(size * count, rest->len);
	memcpy(buffer, SPAN(*rest, 0, len), len);
	*rest = slice_from(*rest, len);
	return len;
}

static size_t note_reply(const char *line, size_t size, size_t count, void *context)
{
	struct call *call = context;
	struct slice reply = slice_trim(slice_of(line, size * count));
	if (reply.len && (AT(reply, 0) == '4' || AT(reply, 0) == '5'))
		snprintf(call->reply, sizeof(call->reply), SLICE_FMT, SLICE_ARG(reply));
	return size * count;
}

/* One refused recipient does not keep the mail from the others, but fails the command. */
static int transmit(struct call *call, unsigned port, struct slice message)
{
	CURL *curl = curl_easy_init();
	CURLcode code;
	curl_easy_setopt(curl, CURLOPT_URL,
		arena_printf(&call->op->arena, "smtp://127.0.0.1:%u/localhost", port));
	curl_easy_setopt(curl, CURLOPT_PROXY, "");
	curl_easy_setopt(curl, CURLOPT_INTERFACE, "host!" SENDMAIL_SOURCE_ADDRESS);
	curl_easy_setopt(curl, CURLOPT_MAIL_FROM, *call->sender ? call->sender : NULL);
	curl_easy_setopt(curl, CURLOPT_MAIL_RCPT, call->recipients);
	curl_easy_setopt(curl, CURLOPT_MAIL_RCPT_ALLLOWFAILS, 1L);
	curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
	curl_easy_setopt(curl, CURLOPT_READFUNCTION, give_bytes);
	curl_easy_setopt(curl, CURLOPT_READDATA, &message);
	curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, note_reply);
	curl_easy_setopt(curl, CURLOPT_HEADERDATA, call);
	for (unsigned attempt = 1; (code = curl_easy_perform(curl)) == CURLE_COULDNT_CONNECT &&
				   attempt < SENDMAIL_CONNECT_ATTEMPTS;
		attempt++)
		clock_sleep_ns(NS_PER_S);
	curl_easy_cleanup(curl);
	if (!call->reply[0])
		return code == CURLE_OK ? EX_OK : complain(EX_TEMPFAIL, curl_easy_strerror(code));
	if (strstr(call->reply, " 5.7."))
		complain(0, "the server trusts this command only if outbound.networks "
			    "lists " SENDMAIL_SOURCE_ADDRESS);
	return complain(call->reply[0] == '4' ? EX_TEMPFAIL : EX_UNAVAILABLE, call->reply);
}

static int send_message(struct call *call, struct config *config, char **addresses)
{
	struct buf input = buf_in(&call->op->arena);
	unsigned port = 0;
	struct error *err = find_port(call, config, &port);
	if (err)
		return complain(EX_CONFIG, error_chain(&call->op->arena, err));
	if (call->speaks_smtp)
		return sendmail_pipe(port);
	choose_sender(call);
	while (*addresses)
		add_recipients(call, slice_from_cstr(*addresses++));
	if (!call->recipients && !call->reads_recipients)
		return complain(EX_USAGE, "name a recipient, or use -t");
	if (!read_message(call, &input))
		return complain(EX_DATAERR, "the message is too large, or cannot be read");
	struct slice message = complete(call, input.len ? buf_as_slice(&input) : SLICE(""));
	if (!call->recipients)
		return complain(EX_DATAERR, "the message has no recipients");
	return transmit(call, port, message);
}

/* ---- The command line ---- */

/* Returns the letter of the -b option, or 0 for an invalid option. Sendmail's other options are
 * accepted, and ignored unless they are handled below. */
static char read_options(struct call *call, int argc, char **argv)
{
	const char *program = program_of(argv[0]);
	char mode = strcmp(program, "mailq") == 0        ? 'p'
		    : strcmp(program, "newaliases") == 0 ? 'i'
							 : 'm';
	for (int option;
		(option = getopt(argc, argv, "A:B:C:F:GL:N:O:R:UV:X:b:e:f:h:imno:r:tv")) != -1;) {
		if (option == '?')
			return 0;
		if (option == 'b')
			mode = *optarg;
		else if (option == 'C')
			call->config_path = optarg;
		else if (option == 'F')
			call->full_name = optarg;
		else if (option == 'f' || option == 'r')
			call->sender = optarg;
		call->reads_recipients |= option == 't';
		call->ignores_dots |= option == 'i' || (option == 'o' && strcmp(optarg, "i") == 0);
	}
	return mode;
}

static int list_queue(const struct call *call)
{
	execl("/proc/self/exe", "holdfastctl", "queue", "list",
		call->config_path ? "--config" : NULL, call->config_path, NULL);
	return complain(EX_OSERR, strerror(errno));
}

int sendmail_main(int argc, char **argv)
{
	AUTO_OP(op, "sendmail");
	struct call call = {.op = &op};
	char mode = read_options(&call, argc, argv);
	/* Packages run newaliases. There is no file of aliases to compile. */
	if (mode == 'i')
		return EX_OK;
	if (mode == 'p')
		return list_queue(&call);
	call.speaks_smtp = mode == 's';
	if (mode != 'm' && mode != 's')
		return complain(
			EX_USAGE, "usage: sendmail [-i] [-t] [-f SENDER] [-F NAME] [RECIPIENT...]");
	struct config *config = server_config_new();
	int code = send_message(&call, config, argv + optind);
	curl_slist_free_all(call.recipients);
	config_free(config);
	return code;
}
