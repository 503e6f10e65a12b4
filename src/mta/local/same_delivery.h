#pragma once

/* Recognises a repeated delivery. These functions do no I/O. */

#include "mta/local/deliver.h"

/* Does the topmost Received field have an id? If so, the previous hop has made each delivery
 * unique, and identical bytes can only be a retry. */
bool content_has_received_id(struct slice content);

/* SHA-256 over sender, recipient, their parameters as given, and every byte as received. */
void delivery_idempotency_key(const struct delivery_mail *mail,
	const struct delivery_recipient *recipient, uint8_t ret_key[static IDEMPOTENCY_KEY_SIZE]);
