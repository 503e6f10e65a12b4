#include "mail/store/account/setting_note.h"

#include <stdarg.h>

#include "base/clock.h"
#include "base/log.h"
#include "mail/model/log_journal.h"
#include "mail/store/internal.h"
#include "storage/engine/reserve.h"

#define TIMEOUT_NS (5 * NS_PER_S)
#define SENTENCE_MAX 4000

static struct error *plan_note(struct op *op, struct commit_plan *plan, void *sentence)
{
	struct buf entry = log_entry_begin(&op->arena);
	log_journal_setting(&entry, *(struct slice *)sentence);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

void account_note_setting(
	struct op *op, struct mail_store *store, struct account_id account, const char *format, ...)
{
	if (mail_store_maildrops(store))
		return;
	AUTO_OP(noting, "journal");
	USE_DISK_RESERVE(&noting);
	va_list args;
	va_start(args, format);
	struct slice sentence = slice_from_cstr(arena_vprintf(&noting.arena, format, args));
	va_end(args);
	sentence = slice_truncate_utf8(sentence, SENTENCE_MAX);
	noting.actor = op->actor;
	noting.defers_takeover = true;
	noting.deadline_ns = clock_monotonic_ns() + TIMEOUT_NS;
	struct commit_change change = {.plan = plan_note, .context = &sentence};
	struct error *err = commit_run(&noting, store->commit, account, &change);
	if (err)
		log_warn(op, "journal-entry-lost", FIELD_ID("account", op, account.uuid),
			FIELD_SLICE("change", sentence), FIELD_ERROR(op, err));
}
