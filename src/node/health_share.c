#include "node/health_share.h"

#include <pthread.h>
#include <xxhash.h>

#include "base/clock.h"

/* A failure rate is measured over at least this time, or over the whole window if that is shorter.
 * On a busy server, short runs of failures are bound to occur by chance. */
#define SPAN_MIN_NS (60 * NS_PER_S)
/* After this long without a failure, one success ends a finding. */
#define CALM_NS (3600 * NS_PER_S)
/* Older outcomes are ignored. The time is long enough to span a weekend. */
#define MEMORY_NS (72 * CALM_NS)
#define CAUSE_LETTERS 40

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct health_share *registered;
/* The outages in the last report, except those that the shares added. */
static size_t explained_outages;

void health_share_register(struct health_share *share)
{
	pthread_mutex_lock(&lock);
	share->next = registered;
	registered = share;
	pthread_mutex_unlock(&lock);
}

static uint64_t hash_letters(const char *text)
{
	char letters[CAUSE_LETTERS] = {0};
	for (size_t count = 0; *text && count < sizeof(letters); text++)
		if (ascii_is_alpha(*text))
			letters[count++] = *text;
	return XXH3_64bits(letters, sizeof(letters));
}

void health_share_record_for(
	struct health_share *share, struct op *op, struct slice subject, const struct error *err)
{
	if (err && (err->kind == ERR_CANCELLED || op->has_to_wait))
		return;
	const char *text = err ? error_chain(&op->arena, err) : NULL;
	while (err && err->cause)
		err = err->cause;
	pthread_mutex_lock(&lock);
	struct health_outcome *outcome = &share->outcomes[share->total++ % HEALTH_SHARE_WINDOW];
	outcome->at_ns = clock_monotonic_ns();
	outcome->has_failed = err != NULL;
	if (err) {
		outcome->subject = subject.len ? XXH3_64bits(subject.ptr, subject.len) : 0;
		outcome->cause = hash_letters(err->message);
		health_copy_detail(outcome->root, err->message);
		health_copy_detail(outcome->text, text);
	}
	pthread_mutex_unlock(&lock);
}

void health_share_record(struct health_share *share, struct op *op, const struct error *err)
{
	health_share_record_for(share, op, SLICE_NONE, err);
}

/* ---- Judging, under the lock ---- */

/* Returns an outcome by its age. Age 0 is the latest outcome. */
static const struct health_outcome *outcome_at(const struct health_share *share, size_t age)
{
	return &share->outcomes[(share->total - 1 - age) % HEALTH_SHARE_WINDOW];
}

static bool is_new_subject(const struct health_share *share, size_t age)
{
	const uint64_t subject = outcome_at(share, age)->subject;
	for (size_t i = 0; subject && i < age; i++)
		if (outcome_at(share, i)->has_failed && outcome_at(share, i)->subject == subject)
			return false;
	return true;
}

static size_t count_younger(const struct health_share *share, uint64_t now_ns, uint64_t limit_ns)
{
	size_t count = 0;
	while (count < MIN_OF(share->total, (size_t)HEALTH_SHARE_WINDOW) &&
		now_ns - outcome_at(share, count)->at_ns < limit_ns)
		count++;
	return count;
}

struct stretch {
	size_t length, failures;
};

/* Returns the longest stretch of the latest outcomes whose failure rate warrants a finding, or a
 * length of 0 if there is none. A fault that hits only some mail leaves runs of successes between
 * its failures. The fault counts as over once the current run of successes is longer than all of
 * those. */
static struct stretch find_stretch(const struct health_share *share)
{
	const uint64_t now_ns = clock_monotonic_ns();
	const size_t count = count_younger(share, now_ns, MEMORY_NS);
	const size_t least = count_younger(share, now_ns, SPAN_MIN_NS);
	size_t failures = 0, subjects = 0, run = 0, latest_run = 0, longest_run = 0;
	struct stretch found = {0};
	for (size_t age = 0; age < count; age++) {
		const struct health_outcome *outcome = outcome_at(share, age);
		if (!outcome->has_failed) {
			run++;
			continue;
		}
		if (!failures && run && now_ns - outcome->at_ns > CALM_NS)
			break;
		if (failures++)
			longest_run = MAX_OF(longest_run, run);
		else
			latest_run = run;
		run = 0;
		subjects += is_new_subject(share, age);
		const size_t length = MAX_OF(age + 1, least);
		if (subjects >= share->subjects && failures * 100 >= length * share->percent &&
			latest_run <= longest_run)
			found = (struct stretch){length, failures};
	}
	return found;
}

/* Returns the latest failure with the most common cause among the last `length` outcomes. */
static const struct health_outcome *find_commonest(const struct health_share *share, size_t length)
{
	const struct health_outcome *commonest = outcome_at(share, 0);
	size_t most = 0;
	for (size_t age = 0; age < length; age++) {
		const struct health_outcome *one = outcome_at(share, age);
		size_t count = 0;
		for (size_t i = age; one->has_failed && i < length; i++)
			count += outcome_at(share, i)->has_failed &&
				 outcome_at(share, i)->cause == one->cause;
		if (count > most) {
			most = count;
			commonest = one;
		}
	}
	return commonest;
}

static struct health_finding *find_quoting(
	const struct health_report *report, const struct health_outcome *failure)
{
	const struct slice root = slice_from_cstr(failure->root);
	for (size_t i = 0; failure->has_failed && i < report->count; i++)
		if (slice_find(report->items[i].text, root) < report->items[i].text.len)
			return &report->items[i];
	return NULL;
}

static void judge(const struct health_share *share, struct health_report *report)
{
	const struct stretch stretch = find_stretch(share);
	if (!stretch.length)
		return;
	const struct health_outcome *commonest = find_commonest(share, stretch.length);
	struct health_finding *other = find_quoting(report, commonest);
	other = other ? other : find_quoting(report, outcome_at(share, 0));
	if (other)
		other->traits |= HEALTH_IS_OUTAGE;
	else
		health_report_add_as(report, share->concern, HEALTH_IS_OUTAGE,
			arena_printf(report->arena, "%s (%zu of the last %zu): %s; %s",
				share->problem, stretch.failures, stretch.length, commonest->text,
				share->advice));
}

void health_report_add_shares(struct health_report *report)
{
	struct health_report others = *report;
	pthread_mutex_lock(&lock);
	/* The shares are judged before the outages are counted, because judge() can turn another
	 * finding into an outage. */
	for (struct health_share *share = registered; share && !report->is_partial;
		share = share->next)
		judge(share, report);
	others.items = report->items;
	const size_t outages = health_report_outages(&others);
	if (outages < explained_outages && !report->is_partial) {
		for (struct health_share *share = registered; share; share = share->next)
			share->total = 0;
		report->count = others.count;
	}
	explained_outages = report->is_partial ? MAX_OF(outages, explained_outages) : outages;
	pthread_mutex_unlock(&lock);
}
