#pragma once

/* Reports the server's state to the service manager (sd_notify(3)), if there is one. */

/* `state` is "READY=1", "RELOADING=1" or "STOPPING=1". */
void notify_manager(const char *state);

/* Keeps the manager's watchdog quiet for as long as the event loops respond. They never wait for a
 * store, so an outage causes no restart. Does nothing without a watchdog. */
void notify_watchdog_start(void);
void notify_watchdog_stop(void);
