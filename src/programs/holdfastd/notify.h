#pragma once

/* Reports the server's state to the service manager (sd_notify(3)), if there is one. */

/* "READY=1", "RELOADING=1", "STOPPING=1". */
void notify_manager(const char *state);
