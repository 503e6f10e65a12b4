#pragma once

/* Refuses the connections of mail programs while the node can read nothing from its database. A
 * client tries the next address of a name only if it cannot connect, not if its login fails. */

#include "net/net.h"
#include "programs/runtime/storage.h"

struct cut_off;

/* Returns NULL for the embedded store, or if node.refuse_when_cut_off is off. */
struct cut_off *cut_off_start(struct storage *storage, struct net *net);
void cut_off_stop(struct cut_off *watch);
