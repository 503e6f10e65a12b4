#pragma once

/* A client that moves and copies whole folders while the nodes collect garbage. It never deletes a
 * message's last copy, so all content must stay. */

#include "simulation/clients.h"

/* Delivers the messages, and starts the client and the collectors. */
void filing_start(struct sim_world *w);

/* Run this after the faults have ended. */
void filing_check(struct sim_world *w, struct mail_store *store);
