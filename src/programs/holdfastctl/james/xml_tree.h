#pragma once

/* Reads an XML file of James into a tree, with Expat. A document type declaration is refused, so
 * there are no entities and nothing is fetched. */

#include "base/op.h"

#define XML_TREE_BYTES_MAX MIB(1)

/* An element, or an attribute as a child named "@NAME". */
struct element {
	const char *file, *name;
	const char *text; /* trimmed, unless xml:space preserves it */
	unsigned long line;
	struct element *children, *next;
	/* The conversion sets these: it has handled the element, and mail can reach the element. */
	bool is_used, is_reached;
};

/* ERR_INVALID names the file and the line. */
MUST_CHECK struct error *xml_tree_parse(
	struct op *op, const char *file, struct slice bytes, struct element **ret_root);

/* The first of `from` and its later siblings with this name, or NULL. */
struct element *element_next(struct element *from, const char *name);

/* `parent` may be NULL. */
static inline struct element *element_child(const struct element *parent, const char *name)
{
	return parent ? element_next(parent->children, name) : NULL;
}

#define EACH_CHILD(child, parent, name)                                  \
	for (struct element *child = element_child(parent, name); child; \
		(child) = element_next((child)->next, name))
