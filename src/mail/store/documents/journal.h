#pragma once

/* The recent changes to the objects in a document, kept inside that document. Each entry names the
 * version that its change replaced. Versions are unique, so one that a restore or a failover has
 * discarded is never mistaken for another. Pure. */

#include "base/buf.h"
#include "base/op.h"
#include "storage/schema/ids.h"

/* Older versions are forgotten once there are more entries. */
#define JOURNAL_ENTRIES_MAX 500

/* These numbers are stored, so they must not change. */
enum journal_kind { JOURNAL_CREATED, JOURNAL_UPDATED, JOURNAL_DESTROYED };

struct journal_entry {
	struct blob_id before;
	struct uuid id; /* nil: the new version changed no object */
	uint8_t kind;   /* enum journal_kind */
};

/* Oldest first. */
struct journal {
	struct journal_entry *entries;
	size_t count;
};

/* An object in one version of a document. It counts as updated only if its fingerprint differs
 * between two versions. */
struct journal_object {
	struct uuid id;
	struct slice fingerprint;
};

struct journal_objects {
	struct journal_object *items;
	size_t count;
};

/* Adds the differences between the version `before` and its successor. It sorts both lists. */
void journal_record(struct arena *arena, struct journal *journal, struct blob_id before,
	struct journal_objects old, struct journal_objects new);

void journal_encode(struct buf *out, const struct journal *journal);
/* Sets reader->failed if the journal is damaged. */
struct journal journal_decode(struct arena *arena, struct reader *reader);

/* Returns the nil id if the read fails. */
struct uuid document_read_uuid(struct reader *reader);

/* A position in the journal: a version, plus the first `offset` of the changes that lead to the
 * next version. */
struct journal_position {
	struct blob_id version;
	uint32_t offset;
};

/* Each id appears once. An object that was both created and destroyed is left out. */
struct journal_changes {
	struct journal_entry *items;
	size_t count;
	struct journal_position reached;
	bool has_more;
};

/* Lists at most `max` changes, where `max` is at least 1. Returns false if the position is
 * unknown. */
bool journal_changes_since(struct arena *arena, const struct journal *journal,
	struct blob_id current, struct journal_position since, uint64_t max,
	struct journal_changes *ret_changes);
