#pragma once

/* Sends a mail over an open session: MAIL, RCPT and the data. */

#include "mta/transport/peer.h"

/* Gives every waiting recipient a result, in as many transactions as the peer requires. Returns
 * false if a reused session proved unusable before any data was sent. The recipients without a
 * result are then still waiting. */
bool transaction_run(struct job *job, struct smtp_peer *peer);
