#pragma once

/* Loads the certificates again when their files change. Only the thread that reloads the settings
 * may call it. */

#include "net/net.h"

/* tls.check_interval; 0: never. */
uint64_t net_renewal_interval_ms(void);

/* A failure is logged once for each change, and the old certificates stay. */
void net_renew_certificates(struct net *net);
