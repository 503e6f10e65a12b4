#pragma once

/* Reads a Java properties file into a tree that has one child for each key. */

#include "programs/holdfastctl/james/xml_tree.h"

/* Escapes and continued lines are not decoded, because no converted value needs them. */
struct element *properties_parse(struct arena *arena, const char *file, struct slice text);
