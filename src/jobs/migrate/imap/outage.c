/* Distinguishes an outage of an import's source server from its refusal of one user, mailbox or
 * message. Servers describe an outage in arbitrary words, so the only reliable sign is that
 * commands which worked before fail too. After a refusal, this file sends such commands as
 * probes. */

#include "jobs/migrate/imap/import_private.h"

#define PROBED_MAILBOXES_MAX 5

struct probing {
	struct source *source;
	bool is_served, is_refused;
};

static struct error *note_result(struct probing *probing, struct error *err)
{
	probing->is_served = !err;
	probing->is_refused |= err != NULL;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

/* Fetches one byte of a message. With `or_last`, the range ends in "*", so it includes the
 * mailbox's last message whatever its UID is. */
static struct error *probe_message(
	struct op *op, struct probing *probing, uint32_t uid, bool or_last)
{
	const char *command = arena_printf(
		&op->arena, "UID FETCH %u%s (UID BODY.PEEK[]<0.1>)", uid, or_last ? ":*" : "");
	return note_result(probing, imap_client_command(op, probing->source->client,
					    slice_from_cstr(command), NULL, NULL));
}

static struct error *probe_mailboxes(struct op *op, struct probing *probing, bool reads_message)
{
	struct source *source = probing->source;
	const struct source_mailbox *skipped = reads_message ? source->selected : NULL;
	for (size_t i = 0, tries = 0;
		i < source->count && tries < PROBED_MAILBOXES_MAX && !probing->is_served; i++) {
		const struct source_mailbox *one = &source->mailboxes[i];
		uint32_t uidvalidity;
		if (!one->is_selectable || !one->is_chosen || one->fault || one == skipped)
			continue;

		struct error *err = source_select(op, source, one, NULL, &uidvalidity);
		tries += err || source->exists;
		if (err || !reads_message)
			TRY(note_result(probing, err));
		else if (source->exists)
			TRY(probe_message(op, probing, source->numbers.uidnext - 1, true));
	}
	return NULL;
}

static struct error *probe_messages(struct op *op, struct probing *probing)
{
	const struct source before = *probing->source;
	for (size_t i = 0; i < SOURCE_SAMPLES && before.samples[i] && !probing->is_served; i++)
		TRY(probe_message(op, probing, before.samples[i], false));
	if (probing->is_served)
		return NULL;
	TRY(probe_mailboxes(op, probing, true));
	return source_reselect(op, probing->source, &before);
}

struct error *source_rule_out_outage(
	struct op *op, struct source *source, enum refused_thing thing, const char *refusal)
{
	/* The first probe is a LIST, because that command has worked at the start of every
	 * session. */
	struct probing probing = {source};
	TRY(note_result(&probing,
		imap_client_command(op, source->client, SLICE("LIST \"\" \"INBOX\""), NULL, NULL)));
	if (probing.is_refused)
		return op_fail(op, ERR_UNAVAILABLE, "%s", refusal);
	source->has_given_up |= source->gives_up;
	if (thing == REFUSED_COMMAND || !*source->has_served || source->gives_up)
		return NULL;

	/* A server may still list its folders while its mail store is down, so probe other messages
	 * or mailboxes too. */
	probing.is_served = false;
	source->is_probing = true;
	struct error *err = thing == REFUSED_MESSAGE ? probe_messages(op, &probing)
						     : probe_mailboxes(op, &probing, false);
	source->is_probing = false;
	if (err && err->kind == ERR_CANCELLED)
		return err;
	return err || (probing.is_refused && !probing.is_served)
		       ? op_fail(op, ERR_UNAVAILABLE, "%s", refusal)
		       : NULL;
}

struct error *source_command(struct op *op, struct source *source, enum refused_thing thing,
	struct slice command, imap_visitor visit, void *context)
{
	struct error *err = imap_client_command(op, source->client, command, visit, context);
	if (!err || err->kind != ERR_NOT_FOUND || !source->is_import || source->is_probing)
		return err;
	TRY(source_rule_out_outage(op, source, thing, err->message));
	return imap_client_command(op, source->client, command, visit, context);
}

struct error *import_judge_login(struct op *op, struct importing *importing, struct error *err)
{
	const struct import_config *config = &importing->config;
	struct source *source = &importing->source;
	if (!source->is_import || (err->kind != ERR_DENIED && !source->has_refused_list))
		return err;

	const enum other_logins others = config->try_other_logins
						 ? config->try_other_logins(op, config->context)
						 : OTHERS_UNKNOWN;
	bool is_outage = others == OTHERS_REFUSED;
	if (others == OTHERS_ADMITTED) {
		/* Other users can log in, so try this user again. If that works now, the refusal
		 * was part of an outage that has ended. */
		is_outage = !source_open(op, source);
		source_close(source);
	} else if (others == OTHERS_UNKNOWN) {
		/* Nothing is known about other users. A login that has worked before suggests an
		 * outage, unless the server reports a wrong password (RFC 5530). Retrying with a
		 * changed password could get the account locked. */
		is_outage =
			source->has_logged_in && !strstr(err->message, "[AUTHENTICATIONFAILED]");
	}
	return is_outage ? op_fail(op, ERR_UNAVAILABLE, "%s", err->message) : err;
}
