#pragma once

/* Output that is queued after large literals. The literals are read from the store as fast as the
 * client takes them. */

#include "front/imap/imap_private.h"
#include "mail/store/content/download.h"

/* Only a literal8 (RFC 3516) may hold NUL. A plain literal gets 0x80 instead, as from Dovecot,
 * which keeps sizes and offsets. */
void imap_append_literal_bytes(struct buf *out, struct slice bytes, bool is_binary);

/* Queues the rest of the download at the present end of session->out. For the rest of the step,
 * session->out is the backlog. The step must ask for another step. */
void imap_backlog_add(
	struct imap_session *session, const struct download *download, bool is_binary);

/* Sends one piece of the backlog. session->backlog is NULL after the last piece. */
MUST_CHECK struct error *imap_backlog_send(struct op *op, struct imap_session *session);

void imap_backlog_drop(struct imap_session *session);
