#pragma once

/* JMAP's data types (RFC 8620 section 1) as JSON values and text. These functions do no I/O. */

#include <jansson.h>

#include "base/json_text.h"
#include "base/uuid.h"

#define JMAP_INT_MAX ((INT64_C(1) << 53) - 1)

/* The first letter of an id. Mailboxes, Emails and Threads use the same letters as IMAP's
 * OBJECTIDs. */
enum jmap_id_kind {
	JMAP_ACCOUNT = 'A',
	JMAP_MAILBOX = 'F',
	JMAP_EMAIL = 'M',
	JMAP_THREAD = 'T',
};

struct jmap_id {
	char text[UUID_TEXT_LENGTH + 2];
};

struct jmap_id jmap_id_of(char kind, struct uuid uuid);
json_t *jmap_id_json(char kind, struct uuid uuid);

/* Accepts only what jmap_id_of() prints. `text` may be NULL. */
bool jmap_id_parse(const char *text, char kind, struct uuid *ret_uuid);

/* A string. Bytes that are not UTF-8 become U+FFFD, and NULs are dropped. */
json_t *jmap_text(struct slice text);

/* NULL if the member is absent or null. */
json_t *jmap_member(const json_t *object, const char *name);

/* Sets a member, and takes over the value. */
void jmap_put(json_t *object, const char *name, json_t *value);
void jmap_add(json_t *array, json_t *value);

/* An integer from 0 to JMAP_INT_MAX. */
bool jmap_is_unsigned(const json_t *value);

/* Is the word in the space-separated list? */
bool jmap_is_listed(const char *list, const char *word);

/* Converts a space-separated list to an array. */
json_t *jmap_words(const char *list);

/* A UTCDate, in whole seconds since 1970. */
json_t *jmap_utc_date(int64_t seconds);

/* Parses a Date or a UTCDate. If `ret_offset_minutes` is NULL, only a UTCDate is accepted. */
bool jmap_date_parse(const json_t *value, int64_t *ret_seconds, int *ret_offset_minutes);
