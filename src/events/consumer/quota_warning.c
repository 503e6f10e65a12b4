/* Warns once for each threshold. A row remembers the highest one that the user was told of. */

#include "events/consumer/quota_warning.h"

#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "format/text/charset.h"
#include "format/date.h"
#include "format/compose.h"
#include "mail/store/account/mover.h"
#include "mail/store/follow.h"
#include "mail/store/store.h"
#include "mail/texts/texts.h"
#include "storage/engine/rows.h"
#include "storage/schema/quota_warning.h"

/* Usage must fall this many percentage points below a threshold before that threshold warns
 * again. */
#define HYSTERESIS 5
#define TEXT_MAX 900

static struct {
	const char *thresholds, *text;
	uint64_t delay_ms;
} config;

/* clang-format off */
const struct setting quota_warning_settings[] = {
	{"quota_warning.thresholds", SETTING_LIST, (void *)&config.thresholds, .default_value = "",
		.help = "Percentages of a user's quota at which a warning is put into INBOX, such as 80, 95. Empty sends none."},
	{"quota_warning.text", SETTING_TEXT, (void *)&config.text, .default_value = "Delete mail that you no longer need, and empty the Trash folder. A full mailbox receives no mail.",
		.help = "The advice that follows the figures in a warning."},
	{"quota_warning.delay", SETTING_DURATION, &config.delay_ms, .default_value = "10 s", .max = 3600000,
		.help = "Delay before the use is checked after a change, so that changes are batched."},
	{},
};
/* clang-format on */

/* Finds the highest threshold that is at most `percent`, or 0 if there is none. Returns false if
 * the setting is invalid. */
static bool find_threshold(uint64_t percent, uint32_t *ret_threshold)
{
	struct slice rest = slice_from_cstr(config.thresholds), word;
	*ret_threshold = 0;
	while (slice_split(&rest, ',', &word)) {
		uint32_t threshold;
		word = slice_trim(word);
		word.len -= slice_ends_with(word, SLICE("%"));
		if (!slice_parse_u32(slice_trim(word), &threshold) || !threshold || threshold > 100)
			return false;
		if (threshold <= percent)
			*ret_threshold = MAX_OF(*ret_threshold, threshold);
	}
	return true;
}

struct error *quota_warning_check(struct op *op, const char **ret_setting)
{
	struct slice text = slice_from_cstr(config.text);
	uint32_t threshold;
	*ret_setting = "quota_warning.thresholds";
	if (!find_threshold(0, &threshold))
		return op_fail(
			op, ERR_INVALID, "must be percentages from 1 to 100, such as 80, 95");
	*ret_setting = "quota_warning.text";
	if (text.len > TEXT_MAX || !utf8_is_valid(text))
		return op_fail(op, ERR_INVALID, "must be UTF-8 of at most %d bytes", TEXT_MAX);
	return NULL;
}

bool quota_warning_is_wanted(void)
{
	return config.thresholds != NULL;
}

static uint64_t percent_of(uint64_t used, uint64_t limit)
{
	return limit ? used * 100 / limit : 0;
}

static struct template_value number(struct arena *arena, uint64_t value)
{
	return (struct template_value){slice_printf(arena, "%llu", (unsigned long long)value)};
}

static struct template_value mebibytes(struct arena *arena, uint64_t bytes)
{
	return (struct template_value){slice_printf(arena, "%.2f", (double)bytes / MIB(1))};
}

static struct site_text own_wording(struct arena *arena, struct slice address, struct slice domain,
	const struct quota *quota, uint64_t percent)
{
	const struct template_value values[QUOTA_TEXT_VARIABLE_COUNT] = {
		[QUOTA_TEXT_USER] = {address},
		[QUOTA_TEXT_PERCENT] = number(arena, percent),
		[QUOTA_TEXT_USED] = mebibytes(arena, quota->used_bytes),
		[QUOTA_TEXT_LIMIT] = mebibytes(arena, quota->limit_bytes),
		[QUOTA_TEXT_MESSAGES] = number(arena, quota->used_count),
		[QUOTA_TEXT_MESSAGE_LIMIT] = number(arena, quota->limit_count),
		[QUOTA_TEXT_ADVICE] = {slice_from_cstr(config.text), .is_trusted = true}};
	return site_text_make(arena, TEXT_QUOTA, &domain, 1, values);
}

static void put_built_in_text(struct buf *out, const struct quota *quota)
{
	struct slice advice = slice_from_cstr(config.text), line;
	buf_append(out, SLICE("Content-Type: text/plain; charset=utf-8\r\n"
			      "Content-Transfer-Encoding: 8bit\r\n\r\n"));
	if (quota->limit_bytes)
		buf_printf(out, "Storage: %.2f of %.2f MiB\r\n", (double)quota->used_bytes / MIB(1),
			(double)quota->limit_bytes / MIB(1));
	if (quota->limit_count)
		buf_printf(out, "Messages: %llu of %llu\r\n", (unsigned long long)quota->used_count,
			(unsigned long long)quota->limit_count);
	buf_append(out, SLICE("\r\n"));
	while (slice_split(&advice, '\n', &line))
		buf_printf(out, SLICE_FMT "\r\n", SLICE_ARG(slice_trim(line)));
}

static struct slice compose(
	struct op *op, struct slice address, const struct quota *quota, uint64_t percent)
{
	struct slice domain = slice_from(address, slice_find_char(address, '@') + 1);
	const struct site_text own = own_wording(&op->arena, address, domain, quota, percent);
	struct buf out = buf_in(&op->arena);
	buf_printf(&out, "From: Postmaster <postmaster@" SLICE_FMT ">\r\nTo: <" SLICE_FMT ">\r\n",
		SLICE_ARG(domain), SLICE_ARG(address));
	if (own.subject.len)
		compose_field(&out, SLICE("Subject"), own.subject);
	else
		buf_printf(&out, "Subject: Your mailbox is %llu%% full\r\n",
			(unsigned long long)percent);
	buf_printf(&out,
		"Message-ID: <%s@" SLICE_FMT ">\r\nDate: ", uuid_text(&op->arena, uuid_v7()),
		SLICE_ARG(domain));
	date_print_rfc5322(
		&out, (struct date){.seconds = (int64_t)(clock_realtime_us() / US_PER_S)});
	buf_append(&out, SLICE("\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n"));
	if (own.text.len)
		compose_text(&out, "text/plain", own.text);
	else
		put_built_in_text(&out, quota);
	return buf_as_slice(&out);
}

/* An account's use of its quota, beside the threshold that the user was last warned of. */
struct comparison {
	struct account_status facts;
	struct quota quota;
	uint64_t percent;
	uint64_t version; /* of the row; 0: there is none */
	uint32_t stored;  /* the threshold in the row */
	uint32_t wanted;  /* the threshold that the row should have for the present use */
};

/* The idempotency key has the version of the row that was read, so a repeated check adds no second
 * warning. */
static struct error *warn(struct op *op, struct mail_store *store, struct account_id account,
	const struct comparison *found)
{
	uint8_t key[IDEMPOTENCY_KEY_SIZE];
	struct append_result result;
	sha256_of(slice_printf(&op->arena, "quota warning %u %llu", found->wanted,
			  (unsigned long long)found->version),
		key);
	const struct append_request request = {.account = account,
		.path = SLICE("INBOX"),
		.content = compose(op, found->facts.address, &found->quota, found->percent),
		.once_key = slice_of(key, sizeof(key)),
		.ignores_quota = true};
	TRY(mailbox_append(op, store, &request, &result));
	log_info(op, "quota-warning", FIELD_SLICE("user", found->facts.address),
		FIELD_U64("threshold", found->wanted));
	return NULL;
}

static struct error *read_warning(
	struct op *op, struct mail_store *store, struct account_id account, struct comparison *c)
{
	struct quota_warning stored = {0};
	struct engine_row row = {0};
	bool is_found;
	TRY(engine_get(mail_store_engine(store), op, &quota_warning_table, ID_SLICE(account),
		key_kind_row(&op->arena, 0), READ_NORMAL, &is_found, &row));
	struct error *err =
		is_found ? row_decode(op, &quota_warning_row, row.value, &stored) : NULL;
	if (!engine_skip_damaged(op, &quota_warning_table, err))
		TRY(err);
	c->version = is_found ? row.version : 0;
	c->stored = stored.threshold;
	return NULL;
}

static struct error *compare(
	struct op *op, struct mail_store *store, struct account_id account, struct comparison *c)
{
	uint32_t reached, still_near;
	bool is_moving = false;
	*c = (struct comparison){0};
	TRY(account_status_get(op, store, account, &c->facts));
	if (!c->facts.is_here)
		return NULL;

	TRY(mailbox_quota(op, store, account, &c->quota));
	c->percent = MAX_OF(percent_of(c->quota.used_bytes, c->quota.limit_bytes),
		percent_of(c->quota.used_count, c->quota.limit_count));
	find_threshold(c->percent, &reached);
	find_threshold(c->percent + HYSTERESIS, &still_near);
	TRY(read_warning(op, store, account, c));

	/* An account is locked while it is moved in from another server. It then takes no mail, so
	 * its warning waits until the move has ended. */
	if (reached > c->stored)
		TRY(account_is_locked(op, store, account, &is_moving));
	c->wanted = reached > c->stored && !is_moving ? reached : MIN_OF(still_near, c->stored);
	return NULL;
}

/* The cached head is enough, because each later change of size causes another turn. */
static struct error *is_current_by_cache(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_is_current)
{
	struct comparison found;
	OP_MODE(op, accepts_cached_head, true);
	TRY(compare(op, store, account, &found));
	*ret_is_current = found.wanted == found.stored;
	return NULL;
}

/* An account is not found while its user is being removed. */
static struct error *unless_removed(struct error *err)
{
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

/* The sweep calls this function, also after another node has died, so it must not use this node's
 * cached head. */
static struct error *is_current(
	struct op *op, void *store, struct account_id account, bool *ret_is_current)
{
	struct comparison found;
	struct error *err = compare(op, store, account, &found);
	*ret_is_current = found.wanted == found.stored;
	return unless_removed(err);
}

static struct error *check_account(
	struct op *op, struct mail_store *store, struct account_id account)
{
	struct comparison found;
	bool is_done = false;
	TRY(is_current_by_cache(op, store, account, &is_done));
	if (is_done)
		return NULL;

	op_require_fresh_reads(op);
	TRY(compare(op, store, account, &found));
	if (found.wanted > found.stored)
		TRY(warn(op, store, account, &found));
	if (found.wanted == found.stored)
		return NULL;

	return rows_put(mail_store_engine(store), op, &quota_warning_table, ID_SLICE(account),
		key_kind_row(&op->arena, 0), &quota_warning_row,
		&(struct quota_warning){found.wanted}, rows_version_above(found.version));
}

struct error *quota_warning_update(
	struct op *op, struct mail_store *store, struct account_id account)
{
	return unless_removed(check_account(op, store, account));
}

static struct error *take(struct op *op, void *store, const struct consumer_event *event,
	struct consumer_outcome *ret_outcome)
{
	*ret_outcome = (struct consumer_outcome){.delivery = DELIVERY_DONE};
	return quota_warning_update(op, store, event->account);
}

void quota_warning_consumer(struct mail_store *store, struct consumer *ret_consumer)
{
	*ret_consumer = (struct consumer){.name = "quota-warning",
		.is_current = is_current,
		.delay_ms = config.delay_ms,
		.workers = 1,
		.take = take,
		.context = store};
}
