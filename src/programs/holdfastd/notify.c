#include "programs/holdfastd/notify.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/log.h"
#include "base/periodic.h"
#include "net/reactor.h"

/* The protocol is a single datagram, which does not justify linking libsystemd. */
void notify_manager(const char *state)
{
	const char *path = getenv("NOTIFY_SOCKET");
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	if (!path || !*path || strlen(path) >= sizeof(address.sun_path))
		return;
	memcpy(address.sun_path, path, strlen(path));
	if (*path == '@')
		address.sun_path[0] = '\0';
	socklen_t len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path));
	int socket_fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (socket_fd < 0)
		return;
	if (sendto(socket_fd, state, strlen(state), MSG_NOSIGNAL, (struct sockaddr *)&address,
		    len) < 0)
		log_warn(NULL, "notify-failed", FIELD_TEXT("state", state));
	close(socket_fd);
}

#define PINGS_PER_TIMEOUT 8

static struct periodic watchdog;
static uint64_t timeout_us;

static struct error *ping_watchdog(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	*ret_pause_ns = timeout_us * 1000 / PINGS_PER_TIMEOUT;
	if (reactors_respond())
		notify_manager("WATCHDOG=1");
	else
		log_warn(op, "event-loop-hangs");
	return NULL;
}

void notify_watchdog_start(void)
{
	if (slice_parse_u64(slice_from_cstr(getenv("WATCHDOG_USEC")), &timeout_us) && timeout_us)
		periodic_start(&watchdog, "watchdog", 0, ping_watchdog, NULL);
}

void notify_watchdog_stop(void)
{
	periodic_stop(&watchdog);
}
