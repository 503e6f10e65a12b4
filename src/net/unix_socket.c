/* Binds Unix sockets with a given owner and mode, replacing stale ones. */

#include "net/unix_socket.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/file.h"

#define SOCKET_TYPE (SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK)

struct slice unix_socket_path(struct slice address)
{
	if (slice_starts_with(address, SLICE("/")))
		return address;
	/* "unix:24" is a host and a port. */
	struct slice path = slice_from(address, strlen("unix:"));
	uint32_t port;
	bool is_path = slice_starts_with(address, SLICE("unix:")) && !slice_parse_u32(path, &port);
	return is_path ? path : SLICE_NONE;
}

struct error *unix_socket_check(struct op *op, const char *path)
{
	struct sockaddr_un address;
	struct stat status;
	if (path[0] != '/')
		return op_fail(op, ERR_INVALID, "the socket path \"%s\" must be absolute", path);
	if (strlen(path) >= sizeof(address.sun_path))
		return op_fail(op, ERR_INVALID, "the socket path %s is longer than %zu bytes", path,
			sizeof(address.sun_path) - 1);
	if (lstat(path, &status) == 0 && !S_ISSOCK(status.st_mode))
		return op_fail(op, ERR_INVALID, "%s exists and is not a socket", path);
	return NULL;
}

static struct error *remove_stale(struct op *op, const struct sockaddr_un *address)
{
	const char *path = address->sun_path;
	int probe = socket(AF_UNIX, SOCKET_TYPE, 0);
	if (probe < 0)
		return file_fail(op, "listen on", path);
	bool is_served = connect(probe, (const struct sockaddr *)address, sizeof(*address)) == 0;
	int reason = errno;
	close(probe);
	errno = is_served || reason == EAGAIN ? EADDRINUSE : reason;
	if (errno == ECONNREFUSED)
		return unlink(path) == 0 ? NULL : file_fail(op, "remove the stale socket", path);
	return errno == ENOENT ? NULL : file_fail(op, "listen on", path);
}

/* listen() comes last, so that no client can connect before the owner and the mode are set. */
static struct error *bind_and_listen(
	struct op *op, int fd, const struct sockaddr_un *address, const struct unix_access *access)
{
	const char *path = address->sun_path;
	mode_t before = umask(~access->mode & 0777);
	int bound = bind(fd, (const struct sockaddr *)address, sizeof(*address));
	umask(before);
	if (bound < 0)
		return file_fail(op, "listen on", path);
	/* Call lchown() only if needed, because the systemd unit denies even a call that changes
	 * nothing. */
	bool changes_owner = access->owner != (uid_t)-1 || access->group != (gid_t)-1;
	if (changes_owner && lchown(path, access->owner, access->group) < 0)
		return file_fail(op, "set the owner and group of", path);
	return listen(fd, SOMAXCONN) == 0 ? NULL : file_fail(op, "listen on", path);
}

struct error *unix_socket_listen(
	struct op *op, const char *path, const struct unix_access *access, int *ret_fd)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	TRY(unix_socket_check(op, path));
	memcpy(address.sun_path, path, strlen(path) + 1);
	TRY(remove_stale(op, &address));
	*ret_fd = socket(AF_UNIX, SOCKET_TYPE, 0);
	if (*ret_fd < 0)
		return file_fail(op, "listen on", path);
	struct error *err = bind_and_listen(op, *ret_fd, &address, access);
	if (err)
		close(*ret_fd);
	return err;
}
