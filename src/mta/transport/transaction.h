#pragma once

/* Sends a mail over an open session: MAIL, RCPT and the data. */

#include "mta/transport/peer.h"

/* Gives every waiting recipient a result, in as many transactions as the peer requires. False: the
 * session was a reused one that proved unusable before any data was sent, and the recipients
 * without a result are still waiting. */
bool transaction_run(struct job *job, struct smtp_peer *peer);
