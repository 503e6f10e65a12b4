/* Builds threads with the REFERENCES and ORDEREDSUBJECT algorithms of RFC 5256. */

#include "search/query/thread.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/hash_map.h"
#include "base/random.h"

/* The maximum depth at which a reply is linked, so that hostile reference chains cannot cause
 * quadratic work. */
#define CHAIN_MAX 1000

struct threading {
	struct arena *arena;
	enum thread_algorithm algorithm;
	uint64_t seed; /* the digests' seed, so that senders cannot choose a slot */
	uint64_t bytes;
	/* Open addressing. A hash_map would not be freed with the arena. */
	struct thread_node **by_id;
	size_t id_count, slot_count;
	struct thread_node root; /* the parent of all that have no other */
};

static void unlink_node(struct thread_node *node)
{
	/* NOLINTNEXTLINE(*NullDereference): a linked node has a parent. */
	*(node->previous ? &node->previous->next : &node->parent->first) = node->next;
	if (node->next)
		node->next->previous = node->previous;
	node->parent = node->next = node->previous = NULL;
}

static void add_child(struct thread_node *parent, struct thread_node *child)
{
	child->parent = parent;
	child->next = parent->first;
	if (child->next)
		child->next->previous = child;
	parent->first = child;
}

static void move_node(struct thread_node *node, struct thread_node *parent)
{
	unlink_node(node);
	add_child(parent, node);
}

static void move_children(struct thread_node *from, struct thread_node *to)
{
	while (from->first)
		move_node(from->first, to);
}

static struct thread_node *new_node(struct threading *t)
{
	struct thread_node *node = ARENA_NEW(t->arena, struct thread_node);
	t->bytes += sizeof(*node);
	add_child(&t->root, node);
	return node;
}

static struct thread_digest digest_of(const struct threading *t, struct slice text)
{
	if (!text.len)
		return (struct thread_digest){0};
	XXH128_hash_t hash = XXH3_128bits_withSeed(text.ptr, text.len, t->seed);
	return (struct thread_digest){hash.low64, hash.high64};
}

/* ---- Step 1: linking replies ---- */

static struct thread_node **find_slot(const struct threading *t, struct thread_digest id)
{
	size_t at = id.low & (t->slot_count - 1);
	while (t->by_id[at] && memcmp(&t->by_id[at]->id, &id, sizeof(id)) != 0)
		at = (at + 1) & (t->slot_count - 1);
	return &t->by_id[at];
}

static void add_slots(struct threading *t)
{
	struct thread_node **old = t->by_id;
	size_t old_count = t->slot_count;
	t->slot_count = old_count ? old_count * 2 : 64;
	t->by_id = ARENA_ARRAY(t->arena, struct thread_node *, t->slot_count);
	t->bytes += t->slot_count * sizeof(void *);
	for (size_t i = 0; i < old_count; i++)
		if (old[i])
			*find_slot(t, old[i]->id) = old[i];
}

static struct thread_node *node_of_id(struct threading *t, struct slice text)
{
	const struct thread_digest id = digest_of(t, text);
	if (t->id_count >= t->slot_count / 2)
		add_slots(t);
	struct thread_node **slot = find_slot(t, id);
	if (!*slot) {
		*slot = new_node(t);
		(*slot)->id = id;
		t->id_count++;
	}
	return *slot;
}

static bool is_within(const struct thread_node *node, const struct thread_node *ancestor)
{
	for (int depth = 0; node->parent && depth < CHAIN_MAX; node = node->parent, depth++)
		if (node == ancestor)
			return true;
	return node->parent != NULL; /* too deep to tell, so do not link */
}

static void link_references(
	struct threading *t, const struct thread_message *message, struct thread_node *node)
{
	struct thread_node *before = NULL;
	for (size_t i = 0; i < message->reference_count; i++) {
		struct thread_node *now = node_of_id(t, message->references[i]);
		if (before && now->parent == &t->root && !is_within(before, now))
			move_node(now, before);
		before = now;
	}
	/* A message's own references override the parent that earlier messages implied, even if it
	 * has none. */
	move_node(node, before && !is_within(before, node) ? before : &t->root);
}

/* ---- Steps 3 and 4: without placeholders, in the order of dates ---- */

/* A placeholder stands for its first child. */
static const struct thread_node *message_of(const struct thread_node *node)
{
	return node->number ? node : node->first;
}

static int compare_nodes(const void *a, const void *b)
{
	const struct thread_node *x = message_of(*(struct thread_node *const *)a);
	const struct thread_node *y = message_of(*(struct thread_node *const *)b);
	if (x->sent_at != y->sent_at)
		return x->sent_at < y->sent_at ? -1 : 1;
	return (x->number > y->number) - (x->number < y->number);
}

static void sort_children(struct thread_node *parent)
{
	size_t count = 0;
	for (struct thread_node *child = parent->first; child; child = child->next)
		count++;
	if (count < 2)
		return;
	struct thread_node **list = heap_alloc(count * sizeof(void *));
	size_t at = 0;
	for (struct thread_node *child = parent->first; child; child = child->next)
		list[at++] = child;
	qsort(list, count, sizeof(void *), compare_nodes);
	parent->first = NULL;
	while (count--) {
		list[count]->previous = NULL;
		add_child(parent, list[count]);
	}
	free(list);
}

/* Replaces the placeholders among the children by their own children, until none is left. Done from
 * the top, this moves each node once. */
static void prune_children(struct thread_node *parent)
{
	struct thread_node kept = {0};
	while (parent->first) {
		struct thread_node *child = parent->first;
		if (child->number) {
			move_node(child, &kept);
			continue;
		}
		unlink_node(child);
		move_children(child, parent);
	}
	move_children(&kept, parent);
}

/* The next node of the thread under `top`, parents before their children. NULL after the last. */
static struct thread_node *next_in_thread(struct thread_node *node, const struct thread_node *top)
{
	if (node->first)
		return node->first;
	while (node != top && !node->next)
		node = node->parent;
	return node == top ? NULL : node->next;
}

/* Removes the placeholders, except top-level ones with several children, and sorts each node's
 * children. */
static void prune_and_sort(struct threading *t)
{
	for (struct thread_node *top = t->root.first, *next; top; top = next) {
		next = top->next;
		for (struct thread_node *node = top; node; node = next_in_thread(node, top)) {
			prune_children(node);
			sort_children(node);
		}
		if (!top->number && !(top->first && top->first->next)) {
			unlink_node(top);
			move_children(top, &t->root);
		}
	}
	sort_children(&t->root);
}

/* ---- Step 5: threads of one subject ---- */

static struct slice subject_of(const struct thread_node *top)
{
	const struct thread_digest *subject = &message_of(top)->subject;
	return subject->low || subject->high ? slice_of(subject, sizeof(*subject)) : SLICE("");
}

/* Returns true if `node` should replace `known` in the subject table. */
static bool is_better(const struct thread_node *node, const struct thread_node *known)
{
	return known->number && (!node->number || (known->is_reply && !node->is_reply));
}

static struct thread_node *join(
	struct threading *t, struct thread_node *node, struct thread_node *known)
{
	if (!node->number && !known->number) {
		move_children(node, known);
		unlink_node(node);
		return known;
	}
	if (!known->number || (node->is_reply && !known->is_reply)) {
		move_node(node, known);
		return known;
	}
	/* Neither is a reply to the other, so both go under a new placeholder. */
	struct thread_node *both = new_node(t);
	move_node(known, both);
	move_node(node, both);
	return both;
}

static void join_subjects(struct threading *t)
{
	struct hash_map by_subject = {0};
	for (struct thread_node *node = t->root.first; node; node = node->next) {
		struct slice subject = subject_of(node);
		const struct thread_node *known = hash_map_find(&by_subject, subject);
		if (subject.len && (!known || is_better(node, known))) {
			if (known)
				hash_map_remove(&by_subject, subject);
			hash_map_put(&by_subject, subject, node);
		}
	}
	struct thread_node *next;
	for (struct thread_node *node = t->root.first; node; node = next) {
		next = node->next;
		struct slice subject = subject_of(node);
		struct thread_node *known =
			subject.len ? hash_map_find(&by_subject, subject) : NULL;
		if (!known || known == node || known->parent != &t->root)
			continue;
		/* Skip `known` if it is next in this loop, because join() may move it. */
		if (next == known)
			next = known->next;
		struct thread_node *joined = join(t, node, known);
		if (joined != known) {
			hash_map_remove(&by_subject, subject);
			hash_map_put(&by_subject, subject, joined);
		}
	}
	hash_map_done(&by_subject);
}

/* ORDEREDSUBJECT: the first message with a subject becomes the parent of all others with it. */
static void group_subjects(struct threading *t)
{
	struct hash_map by_subject = {0};
	for (struct thread_node *node = t->root.first, *next; node; node = next) {
		struct thread_node *first = hash_map_find(&by_subject, subject_of(node));
		next = node->next;
		if (first)
			move_node(node, first);
		else
			hash_map_put(&by_subject, subject_of(node), node);
	}
	hash_map_done(&by_subject);
}

/* ---- The algorithms ---- */

struct threading *threading_new(struct arena *arena, enum thread_algorithm algorithm)
{
	struct threading *t = ARENA_NEW(arena, struct threading);
	*t = (struct threading){.arena = arena, .algorithm = algorithm, .seed = random_u64()};
	return t;
}

void threading_add(struct threading *t, const struct thread_message *message)
{
	const bool has_links = t->algorithm == THREAD_REFERENCES;
	struct thread_node *node =
		has_links && message->message_id.len ? node_of_id(t, message->message_id) : NULL;
	/* A duplicate Message-ID is treated as absent. */
	if (!node || node->number)
		node = new_node(t);
	node->number = message->number;
	node->is_reply = message->is_reply;
	node->sent_at = message->sent_at;
	node->subject = digest_of(t, message->subject);
	if (has_links)
		link_references(t, message, node);
}

uint64_t threading_bytes(const struct threading *t)
{
	return t->bytes;
}

const struct thread_node *threading_finish(struct threading *t)
{
	prune_and_sort(t);
	if (t->algorithm == THREAD_REFERENCES)
		join_subjects(t);
	else
		group_subjects(t);
	prune_and_sort(t);
	return t->root.first;
}
