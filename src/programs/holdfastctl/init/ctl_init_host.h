#pragma once

/* Finds what else is on the machine of a new server, and prints what the operator should know. */

#include "base/config/config.h"
#include "programs/holdfastctl/init/ctl_init_config.h"

void init_look_around(struct op *op, struct init_plan *plan);

/* Gives rspamd's classifier the Redis that it needs to learn, unless rspamd has such settings. */
MUST_CHECK struct error *init_prepare_rspamd(struct op *op, const struct init_plan *plan);

/* Does the same after a restore, if the server teaches an rspamd on this machine. A failure is only
 * printed. */
void init_restore_rspamd(struct op *op, const struct config *config, const char *config_path);

void init_explain_certificate(struct op *op, const struct init_plan *plan);

/* Names the programs that listen on the ports of the configuration. */
MUST_CHECK struct error *init_report_ports(struct op *op, const struct config *config);
