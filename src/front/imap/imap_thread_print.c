/* Prints threads in the syntax of the THREAD response. */

#include "front/imap/imap_thread_print.h"

static bool has_branches(const struct thread_node *node)
{
	return node->first && node->first->next;
}

static void write_number(struct buf *out, const struct thread_node *node)
{
	if (!node->number)
		return;
	if (AT(*out, out->len - 1) != '(')
		buf_append_char(out, ' ');
	buf_decimal(out, node->number);
}

/* "(3 6 (4 23)(44 7 96))": a chain stays within its parentheses, branches have their own. */
static void write_node(struct buf *out, const struct thread_node *top)
{
	const struct thread_node *node = top;
	buf_append_char(out, '(');
	write_number(out, node);
	while (node->first || node != top) {
		if (node->first) {
			if (has_branches(node))
				buf_append(out, node->number ? SLICE(" (") : SLICE("("));
			node = node->first;
			write_number(out, node);
			continue;
		}
		while (node != top && !node->next) {
			node = node->parent;
			if (has_branches(node))
				buf_append_char(out, ')');
		}
		if (node == top)
			break;
		buf_append(out, SLICE(")("));
		node = node->next;
		write_number(out, node);
	}
	buf_append_char(out, ')');
}

void imap_thread_print(const struct thread_node *first, struct buf *out)
{
	for (const struct thread_node *node = first; node; node = node->next)
		write_node(out, node);
}
