#pragma once

/* The message that a call is about. The caller supplies the functions, so nothing is read, decoded
 * or copied until a script asks for it. */

#include "events/extension/extension.h"
#include "format/sieve/message.h"

/* The texts borrow from the script, so they last only during the call of `replace`. */
struct extension_replacement {
	size_t part; /* an index into the result of view_parts() */
	struct slice content;
	struct slice type, file_name; /* empty: unchanged */
	bool is_attachment;
};

struct message_changes;

/* The bytes that `read` and `decode` return last until the next call of either. */
struct extension_message {
	uint64_t size;
	struct error *(*read)(struct op *op, struct extension_message *message, uint64_t from,
		uint64_t to, struct slice *ret_bytes);
	/* Returns a view with every part and header, which may lack the bodies. It is called before
	 * any of the next three functions. */
	struct error *(*examine)(
		struct op *op, struct extension_message *message, struct message_view **ret_view);
	/* Returns the size of a part's body before decoding. */
	uint64_t (*body_size)(struct extension_message *message, size_t part);
	/* As view_part_content(). */
	struct error *(*decode)(struct op *op, struct extension_message *message, size_t part,
		struct slice *ret_content);
	/* NULL: the caller cannot change parts. */
	struct error *(*replace)(struct op *op, struct extension_message *message,
		const struct extension_replacement *replacement, bool *ret_is_replaced);
	/* These are set only for a listener. */
	struct message_changes *changes;
	uint64_t header_length;
};

/* As extension_call(). The argument gets the methods that read and change the message. */
MUST_CHECK struct error *extension_call_about(struct op *op, enum extension_kind kind,
	const char *name, json_t *argument, struct extension_message *message, json_t **ret_result);
