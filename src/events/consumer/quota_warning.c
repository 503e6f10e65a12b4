/* Warns once for each threshold. A row remembers the highest one that the user was told of. */

#include "events/consumer/quota_warning.h"

#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "format/text/charset.h"
#include "format/date.h"
#include "format/compose.h"
#include "mail/store/store.h"
#include "mail/texts/texts.h"
#include "storage/engine/rows.h"
#include "storage/schema/quota_warning.h"

/* Use must fall so many points below a threshold before that warns again. */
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
};
const size_t quota_warning_setting_count = ARRAY_SIZE(quota_warning_settings);
/* clang-format on */

/* The highest threshold up to `percent`; 0: none. False if the setting is invalid. */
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
	return (struct template_value){
		slice_from_cstr(arena_printf(arena, "%llu", (unsigned long long)value))};
}

static struct template_value mebibytes(struct arena *arena, uint64_t bytes)
{
	return (struct template_value){
		slice_from_cstr(arena_printf(arena, "%.2f", (double)bytes / MIB(1)))};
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

/* The key names the row that the warning replaces, so a repeated event adds no second one. */
static struct error *warn(struct op *op, struct mail_store *store,
	const struct consumer_event *event, struct slice content, uint32_t threshold,
	uint64_t row_version)
{
	uint8_t key[IDEMPOTENCY_KEY_SIZE];
	struct append_result result;
	sha256_of(slice_from_cstr(arena_printf(&op->arena, "quota warning %u %llu", threshold,
			  (unsigned long long)row_version)),
		key);
	const struct append_request request = {.account = event->account,
		.path = SLICE("INBOX"),
		.content = content,
		.once_key = slice_of(key, sizeof(key)),
		.ignores_quota = true};
	TRY(mailbox_append(op, store, &request, &result));
	log_info(op, "quota-warning", FIELD_SLICE("user", event->address),
		FIELD_U64("threshold", threshold));
	return NULL;
}

static struct error *check_account(
	struct op *op, struct mail_store *store, const struct consumer_event *event)
{
	struct engine *engine = mail_store_engine(store);
	struct mutation write = {.table = &quota_warning_table,
		.partition = key_id(&op->arena, event->account.uuid),
		.key = key_kind_row(&op->arena, 0)};
	struct quota_warning told = {0};
	struct engine_row row = {0};
	struct quota quota;
	uint32_t reached, still_near;
	bool is_found;
	TRY(mailbox_quota(op, store, event->account, &quota));
	uint64_t percent = MAX_OF(percent_of(quota.used_bytes, quota.limit_bytes),
		percent_of(quota.used_count, quota.limit_count));
	find_threshold(percent, &reached);
	find_threshold(percent + HYSTERESIS, &still_near);
	TRY(engine_get(
		engine, op, write.table, write.partition, write.key, READ_NORMAL, &is_found, &row));
	struct error *err = is_found ? row_decode(op, &quota_warning_row, row.value, &told) : NULL;
	if (!engine_skip_damaged(op, write.table, err))
		TRY(err);
	uint64_t version = is_found ? row.version : 0;
	if (reached > told.threshold)
		TRY(warn(op, store, event, compose(op, event->address, &quota, percent), reached,
			version));
	else if (still_near >= told.threshold)
		return NULL;
	told.threshold = reached > told.threshold ? reached : still_near;
	write.value = row_encode_in(&op->arena, &quota_warning_row, &told);
	write.version = rows_version_above(version);
	return engine_write(engine, op, &write, 1, DURABLE);
}

static struct error *take(struct op *op, void *store, const struct consumer_event *event,
	struct consumer_outcome *ret_outcome)
{
	*ret_outcome = (struct consumer_outcome){.delivery = DELIVERY_DONE};
	struct error *err = check_account(op, store, event);
	/* The user is being removed. */
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

void quota_warning_consumer(struct mail_store *store, struct consumer *ret_consumer)
{
	*ret_consumer = (struct consumer){.name = "quota-warning",
		.only_last = true,
		.delay_ms = config.delay_ms,
		.workers = 1,
		.take = take,
		.context = store};
}
