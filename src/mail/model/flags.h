#pragma once

/* System flags and keywords of a message. These functions do no I/O. */

#include "base/buf.h"

enum message_flag {
	FLAG_SEEN = 1 << 0,
	FLAG_ANSWERED = 1 << 1,
	FLAG_FLAGGED = 1 << 2,
	FLAG_DELETED = 1 << 3,
	FLAG_DRAFT = 1 << 4,
};

#define FLAGS_ALL 0x1f

struct message_flag_name {
	struct slice name; /* "\Seen" */
	uint16_t flag;
};
#define MESSAGE_FLAG_COUNT 5
extern const struct message_flag_name message_flag_names[MESSAGE_FLAG_COUNT];

/* Returns the system flag with this name, ignoring case, or 0 if there is none. */
uint16_t message_flag_named(struct slice name);

/* Is the name an IMAP atom (RFC 9051 9), and so not a system flag, of at most KEYWORD_LENGTH_MAX
 * bytes? */
bool keyword_is_valid(struct slice name);
#define KEYWORDS_MAX 256
#define KEYWORD_LENGTH_MAX 128

/* A set of keywords, in which bit n stands for the mailbox's n-th keyword. See
 * mail/store/messages/keywords.h. */
struct keyword_set {
	uint64_t bits[KEYWORDS_MAX / 64];
};

static inline bool keyword_set_has(const struct keyword_set *set, unsigned bit)
{
	return set->bits[bit / 64] >> (bit % 64) & 1;
}

static inline void keyword_set_add(struct keyword_set *set, unsigned bit)
{
	set->bits[bit / 64] |= UINT64_C(1) << (bit % 64);
}

static inline bool keyword_set_is_empty(const struct keyword_set *set)
{
	return !(set->bits[0] | set->bits[1] | set->bits[2] | set->bits[3]);
}

static inline bool keyword_set_equal(const struct keyword_set *a, const struct keyword_set *b)
{
	return memcmp(a, b, sizeof(*a)) == 0;
}

/* Encodes the set as little-endian bytes without trailing zeros. */
struct slice keyword_set_encode(struct arena *arena, const struct keyword_set *set);
bool keyword_set_decode(struct slice bytes, struct keyword_set *ret_set);

/* The keyword name for each bit, as stored in the mailbox row. */
struct keyword_names {
	struct slice *names;
	size_t count;
};
struct slice keyword_names_encode(struct arena *arena, const struct keyword_names *names);
bool keyword_names_decode(struct arena *arena, struct slice bytes, struct keyword_names *ret_names);

/* Returns the keyword's index, or -1 if it is absent. Names are compared without regard to ASCII
 * case (RFC 9051 2.3.2). */
int keyword_names_find(const struct keyword_names *names, struct slice name);

/* A flag change that a client requests. */
enum flag_mode { FLAGS_REPLACE, FLAGS_ADD, FLAGS_REMOVE };

struct flag_change {
	enum flag_mode mode;
	uint16_t flags;
	const struct slice *keywords; /* names */
	size_t keyword_count;
	uint16_t kept_flags; /* the change does not affect these flags */
	bool keeps_keywords;
	bool has_unchanged_since; /* skip messages with a higher MODSEQ (RFC 7162 3.1.3) */
	uint64_t unchanged_since;
};
