#pragma once

/* The standard methods for a data type whose objects are few enough to be read all at once. */

#include "front/jmap/core/query.h"
#include "mail/store/documents/journal.h"

struct jmap_listing {
	json_t *objects; /* an array, which the request owns */
	const char *state;
	/* These members are set for a type that is stored in a document. */
	struct blob_id version;
	struct journal journal;
};

enum jmap_test {
	JMAP_IS_STRING,
	JMAP_IS_BOOL,
	JMAP_CONTAINS_TEXT,
	JMAP_IS_ONE_OF, /* the property is one of the filter's ids */
	JMAP_HAS_ITEM,  /* the property is an array that has the item */
	JMAP_IS_BEFORE,
	JMAP_IS_NOT_BEFORE,
};

struct jmap_condition {
	const char *name, *property;
	enum jmap_test test;
};

struct jmap_small_type {
	char id_kind;
	const char *properties, *sort_properties; /* separated by spaces */
	const struct jmap_condition *conditions;  /* ends with an empty row */
	/* Adds the objects, and sets either the state or the version and its journal. */
	struct error *(*list)(struct jmap_call *call, struct jmap_listing *listing);
	/* If this is NULL, the changes come from the journal. */
	struct error *(*find_changes)(struct jmap_call *call, const struct jmap_listing *listing,
		struct jmap_changes *changes);
};

MUST_CHECK struct error *jmap_small_get(struct jmap_call *call, const struct jmap_small_type *type);
MUST_CHECK struct error *jmap_small_changes(
	struct jmap_call *call, const struct jmap_small_type *type);
MUST_CHECK struct error *jmap_small_query(
	struct jmap_call *call, const struct jmap_small_type *type);
MUST_CHECK struct error *jmap_small_query_changes(
	struct jmap_call *call, const struct jmap_small_type *type);

/* The state of a type that this document stores. It reads only the account's head. */
MUST_CHECK struct error *jmap_document_state(
	struct jmap_call *call, struct slice document, const char **ret_state);
MUST_CHECK struct error *jmap_add_document_state(
	struct jmap_call *call, struct slice document, const char *type_name, json_t *states);

/* Returns the prefix of every state. The prefix changes with a failover. */
MUST_CHECK struct error *jmap_state_prefix(struct jmap_call *call, const char **ret_prefix);

MUST_CHECK struct error *jmap_fail_unknown_state(struct jmap_call *call);

/* Fails with notFound unless `id` is an id of this kind. */
MUST_CHECK struct error *jmap_small_id(
	struct jmap_call *call, const char *id, char kind, struct uuid *ret_uuid);

/* A string property of an object. The text has a NULL ptr if it is absent or null. */
MUST_CHECK struct error *jmap_property_text(
	struct jmap_call *call, const json_t *object, const char *name, struct slice *ret_text);

/* Null if the text is empty. */
json_t *jmap_text_or_null(struct slice text);
