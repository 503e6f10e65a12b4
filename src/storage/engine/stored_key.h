#pragma once

/* Encodes a row's table, partition and key as one byte string, whose order keeps each partition
 * together. It is for engines that keep all rows in one sorted key space. */

#include "storage/schema/table.h"

struct slice stored_key(
	struct arena *arena, const struct table *table, struct slice partition, struct slice key);

/* Returns the length of the prefix that all rows of the partition share. */
size_t stored_key_prefix_length(struct slice partition);

/* The first key above every key of the partition. */
struct slice stored_key_after(
	struct arena *arena, const struct table *table, struct slice partition);

/* The first key above every key of the table. */
struct slice stored_key_after_table(struct arena *arena, const struct table *table);

/* Extracts the table id and the partition from a stored key. */
void stored_key_read(struct slice stored, uint8_t *ret_table_id, struct slice *ret_partition);
