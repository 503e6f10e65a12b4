#pragma once

/* An account at one moment of its log, as rows that any engine can take. */

#include "storage/engine/engine.h"
#include "mail/store/store.h"

enum image_content_kind {
	IMAGE_MESSAGE,  /* a message's own content, stored under the message's id */
	IMAGE_SHARED,   /* content that other messages, also of other accounts, may share */
	IMAGE_HELD,     /* mail outside the folders, such as that in the outbox */
	IMAGE_DOCUMENT, /* scripts, identities and the like */
};

struct image_content {
	struct blob_id id;
	enum image_content_kind kind;
};

struct account_image {
	struct slice address;
	uint64_t modseq;
	bool is_removed;
	uint64_t messages;
	uint64_t expires_us;   /* when the first deleted message leaves the vault; 0: never */
	const char **problems; /* descriptions of the damaged data that was left out */
	size_t problem_count;
};

/* Receives an image piece by piece. The arguments of each callback are valid only during the
 * call. */
struct image_sink {
	/* Receives the rows that image_writer_add() needs, in the order in which it needs them. The
	 * writer derives all other rows. */
	struct error *(*add_row)(struct op *op, void *context, const struct mutation *row);
	/* Receives content before the rows that refer to it. The same content may be passed more
	 * than once. */
	struct error *(*add_contents)(
		struct op *op, void *context, const struct image_content *contents, size_t count);
	bool (*has_content)(void *context, struct uuid id);
	void *context;
	/* Adds a partition's message rows from the image at `earlier_modseq` (0: there is none).
	 * With the log since then, they replace a partition that cannot be read. */
	struct error *(*get_earlier_rows)(
		struct op *op, void *context, struct slice partition, struct mutations *out);
	uint64_t earlier_modseq;
};

/* *ret_image is in the arena. ERR_NOT_FOUND: no such account. */
MUST_CHECK struct error *account_image_read(struct op *op, struct mail_store *store,
	struct account_id account, const struct image_sink *sink, struct account_image *ret_image);

/* Waits a few seconds for the mail that is in an outbox now to reach the queue. */
MUST_CHECK struct error *image_await_outboxes(struct op *op, struct mail_store *store);

/* Creates an account from the rows of an image and the summaries of its messages. */
struct image_writer;

struct image_writer *image_writer_new(struct mail_store *store, struct account_id account);
void image_writer_free(struct image_writer *writer);

/* Adds to `out` the rows of non-CAS tables that restore one row of the image. They borrow from
 * `row`. */
MUST_CHECK struct error *image_writer_add(struct op *op, struct image_writer *writer,
	const struct mutation *row, struct mutations *out);

/* Writes the head, which makes the account exist. Call it once all rows from image_writer_add() are
 * written. It can be repeated. */
MUST_CHECK struct error *image_writer_finish(struct op *op, struct image_writer *writer);

/* Writes plain rows of a restore, which are durable at the latest with the next CAS. */
MUST_CHECK struct error *image_write_rows(
	struct op *op, struct engine *engine, const struct mutations *rows);

/* Makes the sweep finish the account's intents, and the consumers read its log. */
void image_put_dirty_marker(struct op *op, struct account_id account, struct mutations *out);
