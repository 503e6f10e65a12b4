/* The imap4flags extension (RFC 5232). Invalid flags and \Recent are ignored. */

#include "format/sieve/run.h"

#define FLAG_BYTES_MAX 128
#define FLAGS_MAX 100

static const struct slice system_flags[] = {SLICE_INIT("\\Answered"), SLICE_INIT("\\Flagged"),
	SLICE_INIT("\\Deleted"), SLICE_INIT("\\Seen"), SLICE_INIT("\\Draft")};

struct flag_set {
	struct slice flags[FLAGS_MAX];
	size_t count;
};

/* A system flag in its usual case; empty for an invalid flag. */
static struct slice canonical(struct slice flag)
{
	for (size_t i = 0; i < ARRAY_SIZE(system_flags); i++)
		if (slice_equal_nocase(flag, system_flags[i]))
			return system_flags[i];
	for (size_t i = 0; i < flag.len; i++)
		if ((unsigned char)AT(flag, i) <= ' ' || (unsigned char)AT(flag, i) >= 0x7f ||
			strchr("(){%*\"\\]", AT(flag, i)))
			return SLICE_NONE;
	return flag.len <= FLAG_BYTES_MAX ? flag : SLICE_NONE;
}

static void change(struct run *run, struct flag_set *set, struct slice list, bool adds)
{
	struct slice flag;
	while (slice_split(&list, ' ', &flag) &&
		run_spend(run, (set->count + 4) * (flag.len + 4))) {
		size_t at = 0;
		while (at < set->count && !slice_equal_nocase(set->flags[at], flag))
			at++;
		if (!adds && at < set->count) {
			set->count--;
			memmove(&set->flags[at], &set->flags[at + 1],
				(set->count - at) * sizeof(flag));
		} else if (adds && at == set->count && canonical(flag).len) {
			if (at == FLAGS_MAX)
				run_fail(run, "the script sets more than %d flags", FLAGS_MAX);
			else
				set->flags[set->count++] = flag;
		}
	}
}

static void change_by(struct run *run, struct flag_set *set, const struct argument *list, bool adds)
{
	for (const struct string *one = list->strings; one; one = one->next)
		change(run, set, run_expand(run, list, one), adds);
}

static struct slice join(struct run *run, const struct flag_set *set)
{
	struct buf out = buf_in(&run->scratch);
	for (size_t i = 0; i < set->count; i++) {
		if (i)
			buf_append_char(&out, ' ');
		buf_append(&out, set->flags[i]);
	}
	return buf_as_slice(&out);
}

/* A copy that lasts until the end of the run. */
static struct slice keep_flags(struct run *run, struct slice flags)
{
	if (slice_equal(flags, run->outcome.flags))
		return run->outcome.flags;
	return run_use_memory(run, flags.len + 16) ? arena_dup(run->arena, flags) : SLICE_NONE;
}

void do_change_flags(struct run *run, const struct node *node)
{
	struct buf *variable =
		node->at[0] ? run->frame->variables[node->at[0]->strings->variable] : NULL;
	struct flag_set set;
	set.count = 0;
	if (node->kind != DO_SETFLAG)
		change(run, &set, variable ? buf_as_slice(variable) : run->outcome.flags, true);
	change_by(run, &set, node->at[1], node->kind != DO_REMOVEFLAG);
	if (variable)
		variable_assign(run, variable, join(run, &set));
	else
		run->outcome.flags = keep_flags(run, join(run, &set));
}

/* mark and unmark, of the draft imapflags. */
void do_mark(struct run *run, const struct node *node)
{
	struct flag_set set;
	set.count = 0;
	change(run, &set, run->outcome.flags, true);
	change(run, &set, SLICE("\\Flagged"), node->kind == DO_MARK);
	run->outcome.flags = keep_flags(run, join(run, &set));
}

static bool offer_flags(struct matcher *matcher, struct slice flags)
{
	struct flag_set set;
	set.count = 0;
	change(matcher->run, &set, flags, true);
	for (size_t i = 0; i < set.count; i++)
		if (matcher_offer(matcher, set.flags[i]))
			return true;
	return false;
}

bool test_hasflag(struct run *run, const struct node *node)
{
	struct matcher matcher = matcher_begin(run, node);
	if (!node->at[0])
		offer_flags(&matcher, run->outcome.flags);
	for (const struct string *name = node->at[0] ? node->at[0]->strings : NULL; name;
		name = name->next)
		if (!run_spend(run, 20) ||
			offer_flags(&matcher, buf_as_slice(run->frame->variables[name->variable])))
			break;
	return matcher_end(&matcher);
}

struct slice flags_of_action(struct run *run, const struct node *node)
{
	const struct argument *list = node_value(node, TAG_FLAGS);
	if (!list)
		return run->outcome.flags;
	struct flag_set set;
	set.count = 0;
	change_by(run, &set, list, true);
	return keep_flags(run, join(run, &set));
}

void action_set_flags(struct run *run, struct sieve_action *action, struct slice flags)
{
	struct buf array = buf_in(run->arena);
	struct slice flag;
	while (flags.len && slice_split(&flags, ' ', &flag)) {
		flag = canonical(flag);
		buf_append(&array, slice_of(&flag, sizeof(flag)));
	}
	run->kept_bytes += array.capacity;
	action->flags = (const void *)array.ptr;
	action->flag_count = array.len / sizeof(flag);
}
