/* CAPABILITY, ENABLE and the small commands that need no mailbox. The capability list is written
 * from one table each time, because it depends on the session's state, on the configured features
 * and on imap.hidden_capabilities. Hiding a name removes it from that list and makes ENABLE ignore
 * it. It does not turn off the extension's commands. */

#include "events/extension/extension.h"
#include "users/access/sharing.h"
#include "users/directory/account.h"
#include "base/clock.h"
#include "format/imap/imap_string.h"
#include "front/imap/imap_limit.h"

const char *imap_hidden_capabilities;

static bool has_jmap(const struct imap_session *session)
{
	return imap_jmap_url != NULL;
}

static bool has_word_index(const struct imap_session *session)
{
	return search_has_words(session->search);
}

static bool has_unauthenticate(const struct imap_session *session)
{
	return imap_unauthenticate_is_offered;
}

static bool has_quota_admins(const struct imap_session *session)
{
	return account_has_quota_admins();
}

static bool has_sharing(const struct imap_session *session)
{
	return sharing_config.other_users_root != NULL;
}

/* The capabilities, and the states in which each is advertised. The operator may hide any of them
 * but the first. Limits, STARTTLS and the ways to log in are not listed, and are always shown. */
static const struct capability {
	struct slice name;
	unsigned states;
	bool (*is_available)(const struct imap_session *session); /* NULL: always */
} capabilities[] = {
	{SLICE_INIT("IMAP4rev1"), IMAP_ANY},
	{SLICE_INIT("IMAP4rev2"), IMAP_ANY},
	{SLICE_INIT("LITERAL+"), IMAP_ANY},
	{SLICE_INIT("SASL-IR"), IMAP_ANY},
	{SLICE_INIT("ID"), IMAP_ANY},
	{SLICE_INIT("ENABLE"), IMAP_ANY},
	{SLICE_INIT("IDLE"), IMAP_SIGNED_IN},
	{SLICE_INIT("NAMESPACE"), IMAP_SIGNED_IN},
	{SLICE_INIT("UIDPLUS"), IMAP_SIGNED_IN},
	{SLICE_INIT("MOVE"), IMAP_SIGNED_IN},
	{SLICE_INIT("UNSELECT"), IMAP_SIGNED_IN},
	{SLICE_INIT("CHILDREN"), IMAP_SIGNED_IN},
	{SLICE_INIT("SPECIAL-USE"), IMAP_SIGNED_IN},
	{SLICE_INIT("CREATE-SPECIAL-USE"), IMAP_SIGNED_IN},
	{SLICE_INIT("LIST-EXTENDED"), IMAP_SIGNED_IN},
	{SLICE_INIT("LIST-STATUS"), IMAP_SIGNED_IN},
	{SLICE_INIT("STATUS=SIZE"), IMAP_SIGNED_IN},
	{SLICE_INIT("METADATA"), IMAP_SIGNED_IN},
	{SLICE_INIT("LIST-METADATA"), IMAP_SIGNED_IN},
	{SLICE_INIT("COMPRESS=DEFLATE"), IMAP_SIGNED_IN},
	{SLICE_INIT("WITHIN"), IMAP_SIGNED_IN},
	{SLICE_INIT("SAVEDATE"), IMAP_SIGNED_IN},
	{SLICE_INIT("PREVIEW"), IMAP_SIGNED_IN},
	{SLICE_INIT("SNIPPET=FUZZY"), IMAP_SIGNED_IN},
	{SLICE_INIT("PARTIAL"), IMAP_SIGNED_IN},
	{SLICE_INIT("UIDONLY"), IMAP_SIGNED_IN},
	{SLICE_INIT("CONTEXT=SEARCH"), IMAP_SIGNED_IN},
	{SLICE_INIT("MULTIAPPEND"), IMAP_SIGNED_IN},
	{SLICE_INIT("NOTIFY"), IMAP_SIGNED_IN},
	{SLICE_INIT("CATENATE"), IMAP_SIGNED_IN},
	{SLICE_INIT("REPLACE"), IMAP_SIGNED_IN},
	{SLICE_INIT("UTF8=ACCEPT"), IMAP_SIGNED_IN},
	{SLICE_INIT("ESEARCH"), IMAP_SIGNED_IN},
	{SLICE_INIT("SEARCHRES"), IMAP_SIGNED_IN},
	{SLICE_INIT("SORT"), IMAP_SIGNED_IN},
	{SLICE_INIT("SORT=DISPLAY"), IMAP_SIGNED_IN},
	{SLICE_INIT("ESORT"), IMAP_SIGNED_IN},
	{SLICE_INIT("THREAD=ORDEREDSUBJECT"), IMAP_SIGNED_IN},
	{SLICE_INIT("THREAD=REFERENCES"), IMAP_SIGNED_IN},
	{SLICE_INIT("INPROGRESS"), IMAP_SIGNED_IN},
	{SLICE_INIT("BINARY"), IMAP_SIGNED_IN},
	{SLICE_INIT("CONDSTORE"), IMAP_SIGNED_IN},
	{SLICE_INIT("QRESYNC"), IMAP_SIGNED_IN},
	{SLICE_INIT("QUOTA"), IMAP_SIGNED_IN},
	{SLICE_INIT("QUOTA=RES-STORAGE"), IMAP_SIGNED_IN},
	{SLICE_INIT("QUOTA=RES-MESSAGE"), IMAP_SIGNED_IN},
	{SLICE_INIT("OBJECTID"), IMAP_SIGNED_IN},
	{SLICE_INIT("JMAPACCESS"), IMAP_SIGNED_IN, has_jmap},
	{SLICE_INIT("SEARCH=FUZZY"), IMAP_SIGNED_IN, has_word_index},
	{SLICE_INIT("UNAUTHENTICATE"), IMAP_SIGNED_IN, has_unauthenticate},
	{SLICE_INIT("QUOTASET"), IMAP_SIGNED_IN, has_quota_admins},
	{SLICE_INIT("ACL"), IMAP_SIGNED_IN, has_sharing},
	{SLICE_INIT("RIGHTS=texk"), IMAP_SIGNED_IN, has_sharing},
	{SLICE_INIT("LIST-MYRIGHTS"), IMAP_SIGNED_IN, has_sharing},
};

/* Returns why the operator may not hide this name, or NULL. */
static const char *why_not_hidden(struct slice name)
{
	if (slice_equal_nocase(name, capabilities[0].name))
		return "cannot be hidden, because every client needs it";
	if (slice_starts_with_nocase(name, SLICE("AUTH=")) ||
		slice_has_word(SLICE("STARTTLS LOGINDISABLED"), name))
		return "cannot be hidden, because logins or TLS need it";
	if (slice_starts_with_nocase(name, SLICE("APPENDLIMIT")) ||
		slice_starts_with_nocase(name, SLICE("MESSAGELIMIT")))
		return "cannot be hidden, because it announces a limit";
	for (size_t i = 0; i < ARRAY_SIZE(capabilities); i++)
		if (slice_equal_nocase(name, capabilities[i].name))
			return NULL;
	return "is not one of this server's capabilities";
}

struct error *imap_check_hidden_capabilities(struct op *op, struct slice names)
{
	for (struct slice name; slice_split(&names, ' ', &name);) {
		const char *reason = name.len ? why_not_hidden(name) : NULL;
		if (reason)
			return op_fail(op, ERR_INVALID, SLICE_FMT " %s", SLICE_ARG(name), reason);
	}
	return NULL;
}

/* QRESYNC implies CONDSTORE (RFC 7162 3.2.3), so hiding the second hides both. */
static bool is_hidden(struct slice name)
{
	const struct slice hidden = slice_from_cstr(imap_hidden_capabilities);
	return slice_has_word(hidden, name) ||
	       (slice_equal(name, SLICE("QRESYNC")) && slice_has_word(hidden, SLICE("CONDSTORE")));
}

void imap_write_capabilities(struct imap_session *session)
{
	struct buf *out = session->out;
	buf_append(out, capabilities[0].name);
	for (size_t i = 1; i < ARRAY_SIZE(capabilities); i++) {
		const struct capability *row = &capabilities[i];
		if (row->states & session->state && !is_hidden(row->name) &&
			(!row->is_available || row->is_available(session)))
			buf_printf(out, " " SLICE_FMT, SLICE_ARG(row->name));
	}
	if (session->state != IMAP_NOT_AUTHED) {
		buf_printf(out, " APPENDLIMIT=%llu", (unsigned long long)imap_limits.message_bytes);
		if (imap_message_limit)
			buf_printf(
				out, " MESSAGELIMIT=%llu", (unsigned long long)imap_message_limit);
		for (size_t i = 0; extension_name_at(EXTENSION_IMAP, i); i++)
			buf_printf(out, " %s", extension_name_at(EXTENSION_IMAP, i));
		return;
	}
	if (session_can_start_tls(session->session) && !session_is_tls(session->session))
		buf_append(out, SLICE(" STARTTLS"));
	imap_write_mechanisms(session);
}

IMAP_HANDLER(imap_capability)
{
	TRY(imap_end(op, args));
	buf_append(session->out, SLICE("* CAPABILITY "));
	imap_write_capabilities(session);
	buf_append(session->out, SLICE("\r\n"));
	return NULL;
}

static const struct {
	struct slice name;
	void (*enable)(struct imap_session *session);
} extensions[] = {
	{SLICE_INIT("CONDSTORE"), imap_enable_condstore},
	{SLICE_INIT("QRESYNC"), imap_enable_qresync},
	{SLICE_INIT("IMAP4rev2"), imap_enable_rev2},
	{SLICE_INIT("UTF8=ACCEPT"), imap_enable_utf8},
	{SLICE_INIT("UIDONLY"), imap_enable_uidonly},
	{SLICE_INIT("METADATA"), imap_enable_metadata},
};

void imap_enable_qresync(struct imap_session *session)
{
	session->has_qresync = true;
	imap_enable_condstore(session);
}

void imap_enable_rev2(struct imap_session *session)
{
	session->has_rev2 = true;
}

void imap_enable_utf8(struct imap_session *session)
{
	session->has_utf8 = true;
}

/* Enables reports of metadata changes (RFC 5464 4.1). MODSEQs are timestamps, so starting at the
 * current time selects the changes from now on. */
void imap_enable_metadata(struct imap_session *session)
{
	if (!session->has_metadata)
		session->metadata_reported =
			MAX_OF(session->metadata_reported, clock_realtime_us());
	session->has_metadata = true;
}

void imap_enable_uidonly(struct imap_session *session)
{
	session->has_uidonly = true;
}

/* ENABLE (RFC 5161). Unknown and hidden names are ignored. */
IMAP_HANDLER(imap_enable)
{
	struct buf enabled = buf_in(&op->arena);
	do {
		struct slice name;
		TRY(imap_space(op, args));
		TRY(imap_atom(op, args, &name));
		for (size_t i = 0; i < ARRAY_SIZE(extensions); i++) {
			if (!slice_equal_nocase(name, extensions[i].name) ||
				is_hidden(extensions[i].name))
				continue;
			extensions[i].enable(session);
			buf_printf(&enabled, " " SLICE_FMT, SLICE_ARG(extensions[i].name));
		}
	} while (!imap_at_end(args));
	buf_append(session->out, SLICE("* ENABLED"));
	buf_append(session->out, buf_as_slice(&enabled));
	buf_append(session->out, SLICE("\r\n"));
	return NULL;
}

static struct error *read_id_parameters(
	struct op *op, struct imap_args *args, struct slice *ret_client, struct slice *ret_secret)
{
	struct slice previous = SLICE_NONE;
	TRY(imap_space(op, args));
	if (imap_take_word(args, SLICE("NIL")))
		return imap_end(op, args);
	if (!imap_take_char(args, '('))
		return imap_bad(op, args, "ID takes a list or NIL");
	for (size_t i = 0; !imap_take_char(args, ')'); i++) {
		struct slice text = SLICE_NONE;
		if (i)
			TRY(imap_space(op, args));
		if (!imap_take_word(args, SLICE("NIL")))
			TRY(imap_string(op, args, &text));
		if (i % 2 && slice_equal_nocase(previous, SLICE("x-originating-ip")))
			*ret_client = text;
		if (i % 2 && slice_equal_nocase(previous, SLICE("x-holdfast-secret")))
			*ret_secret = text;
		previous = text;
	}
	return imap_end(op, args);
}

/* ID (RFC 2971) */
IMAP_HANDLER(imap_id)
{
	struct slice client = SLICE_NONE, secret = SLICE_NONE;
	TRY(read_id_parameters(op, args, &client, &secret));
	if (client.len)
		session_follow_web_server(session->session, client, secret);
	buf_append(session->out, SLICE("* ID (\"name\" \"Holdfast\")\r\n"));
	return NULL;
}

IMAP_HANDLER(imap_noop)
{
	return imap_end(op, args);
}

IMAP_HANDLER(imap_logout)
{
	TRY(imap_end(op, args));
	buf_append(session->out, SLICE("* BYE Logging out\r\n"));
	imap_leave_mailbox(session);
	session->next_step = STEP_CLOSE;
	return NULL;
}

static void write_namespace(struct op *op, struct imap_session *session, const char *root)
{
	if (!root) {
		buf_append(session->out, SLICE(" NIL"));
		return;
	}
	struct buf prefix = buf_in(&op->arena);
	buf_append(session->out, SLICE(" (("));
	buf_append(&prefix, path_to_name(&op->arena, slice_from_cstr(root)));
	if (*root)
		buf_append_char(&prefix, name_separator());
	imap_print_string(session->out, *root ? buf_as_slice(&prefix) : SLICE(""));
	buf_printf(session->out, " \"%c\"))", name_separator());
}

/* NAMESPACE (RFC 2342) */
IMAP_HANDLER(imap_namespace)
{
	TRY(imap_end(op, args));
	buf_append(session->out, SLICE("* NAMESPACE"));
	write_namespace(op, session, naming_config.has_inbox_prefix ? "INBOX" : "");
	write_namespace(op, session, sharing_config.other_users_root);
	write_namespace(
		op, session, sharing_config.shared_account ? sharing_config.shared_root : NULL);
	buf_append(session->out, SLICE("\r\n"));
	return NULL;
}
