#include "format/sieve/redirects.h"

#include "format/sieve/program.h"

struct list {
	struct arena *arena;
	struct slice *items;
	size_t count;
	bool wants_notified;
};

static const struct argument *targets_of(const struct list *list, const struct node *node)
{
	if (node->kind == (list->wants_notified ? DO_NOTIFY : DO_REDIRECT))
		return node->at[0];
	return list->wants_notified && node->kind == DO_OLD_NOTIFY ? node_value(node, TAG_OPTIONS)
								   : NULL;
}

/* The compiler limits the depth of blocks. */
static void add_from(struct list *list, const struct node *commands)
{
	for (const struct node *command = commands; command; command = command->next)
		for (const struct node *node = command; node; node = node->otherwise) {
			const struct argument *targets = targets_of(list, node);
			for (size_t i = 0; targets && i < targets->count; i++)
				*ARENA_PUSH(list->arena, list->items, list->count) =
					arena_dup(list->arena, targets->strings[i].text);
			add_from(list, node->block);
		}
}

size_t sieve_list_redirects(
	struct arena *arena, const struct sieve_program *program, struct slice **ret_addresses)
{
	struct list list = {arena};
	add_from(&list, program->commands);
	*ret_addresses = list.items;
	return list.count;
}

size_t sieve_list_notified(
	struct arena *arena, const struct sieve_program *program, struct slice **ret_addresses)
{
	struct list list = {arena, .wants_notified = true};
	add_from(&list, program->commands);
	*ret_addresses = list.items;
	return list.count;
}
