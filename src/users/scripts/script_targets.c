/* Collects the addresses that a user's scripts redirect to or notify, each with the time since
 * which it has been named. */

#include "users/scripts/script_targets.h"

#include "base/clock.h"
#include "base/digest.h"
#include "format/sieve/redirects.h"

#define VARIABLE "${"

static const struct script_target *find(struct script_targets targets, struct slice text)
{
	for (size_t i = 0; i < targets.count; i++)
		if (slice_equal_nocase(targets.items[i].text, text))
			return &targets.items[i];
	return NULL;
}

/* Any line of a script can change what a variable holds. So a target with a variable is recorded as
 * VARIABLE and the hash of its script, and counts as named when that script was last changed. */
static struct slice record_for(struct op *op, struct slice text, struct slice source)
{
	uint8_t digest[SHA256_SIZE];
	char hex[SHA256_HEX_SIZE + 1];
	if (slice_find(text, SLICE(VARIABLE)) == text.len)
		return text;
	sha256_of(source, digest);
	sha256_hex(digest, hex);
	return slice_printf(&op->arena, VARIABLE "%s", hex);
}

static void add_all(struct op *op, struct slice source, const struct slice *texts, size_t count,
	uint64_t named_us, struct script_targets *targets)
{
	for (size_t i = 0; i < count && targets->count < SCRIPT_SET_TARGETS_MAX; i++) {
		const struct slice text = record_for(op, texts[i], source);
		if (!find(*targets, text))
			*ARENA_PUSH(&op->arena, targets->items, targets->count) =
				(struct script_target){text, named_us};
	}
}

static struct script_targets list(struct op *op, const struct script_set *set, uint64_t named_us)
{
	struct script_targets targets = {0};
	for (size_t i = 0; i < set->count; i++) {
		struct sieve_program *program =
			sieve_compile(op, set->scripts[i].source, &(struct sieve_problem){0});
		struct slice *texts;
		if (!program)
			continue;
		size_t count = sieve_list_redirects(&op->arena, program, &texts);
		add_all(op, set->scripts[i].source, texts, count, named_us, &targets);
		count = sieve_list_notified(&op->arena, program, &texts);
		add_all(op, set->scripts[i].source, texts, count, named_us, &targets);
		sieve_program_unref(program);
	}
	return targets;
}

struct script_targets script_targets_renew(
	struct op *op, const struct script_set *stored, const struct script_set *edited)
{
	const struct script_targets targets = list(op, edited, clock_realtime_us());
	const struct script_targets before =
		stored->targets.count || !targets.count
			? stored->targets
			: list(op, stored, uuid_made_at_us(stored->version.uuid));
	for (size_t i = 0; i < targets.count; i++) {
		const struct script_target *known = find(before, targets.items[i].text);
		if (known)
			targets.items[i].named_us = known->named_us;
	}
	return targets;
}

/* The text may be "NAME <ADDRESS>" or "mailto:ADDRESS,ADDRESS?FIELDS". */
static bool names(struct slice text, struct slice address)
{
	for (size_t start = 0, end; start < text.len; start = end + 1) {
		for (end = start; end < text.len && !strchr("<>:,? ", AT(text, end));)
			end++;
		if (slice_equal_nocase(slice_range(text, start, end), address))
			return true;
	}
	return false;
}

uint64_t script_targets_named_us(
	struct script_targets targets, struct blob_id version, struct slice address)
{
	uint64_t latest_us = 0, variable_us = 0;
	for (size_t i = 0; i < targets.count; i++)
		if (slice_starts_with(targets.items[i].text, SLICE(VARIABLE)))
			variable_us = MAX_OF(variable_us, targets.items[i].named_us);
		else if (names(targets.items[i].text, address))
			latest_us = MAX_OF(latest_us, targets.items[i].named_us);
	if (!latest_us)
		latest_us = variable_us;
	return latest_us ? latest_us : uuid_made_at_us(version.uuid);
}
