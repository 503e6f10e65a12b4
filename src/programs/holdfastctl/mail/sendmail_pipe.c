/* Joins standard input and output to this machine's SMTP listener. */

#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/clock.h"
#include "programs/holdfastctl/mail/sendmail.h"

#define CHUNK 8192

static int connect_to(unsigned port)
{
	const struct sockaddr_in from = {AF_INET, 0, {inet_addr(SENDMAIL_SOURCE_ADDRESS)}};
	const struct sockaddr_in to = {AF_INET, htons((uint16_t)port), {htonl(INADDR_LOOPBACK)}};
	for (unsigned attempt = 0; attempt < SENDMAIL_CONNECT_ATTEMPTS; attempt++) {
		int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
		if (fd < 0 || (bind(fd, (const struct sockaddr *)&from, sizeof(from)) == 0 &&
				      connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0))
			return fd;
		close(fd);
		clock_sleep_ns(NS_PER_S);
	}
	return -1;
}

/* Passes input to the server, and turns the bare LF that scripts write into CRLF. Returns false if
 * the input or the connection has ended. */
static bool pass_input(int server, char *inout_last)
{
	char in[CHUNK], out[2 * CHUNK];
	ssize_t count = read(STDIN_FILENO, in, sizeof(in));
	size_t len = 0;
	for (ssize_t i = 0; i < count; i++) {
		if (in[i] == '\n' && *inout_last != '\r')
			out[len++] = '\r';
		out[len++] = *inout_last = in[i];
	}
	return len && send(server, out, len, MSG_NOSIGNAL) == (ssize_t)len;
}

int sendmail_pipe(unsigned port)
{
	int server = connect_to(port);
	if (server < 0) {
		fputs("421 4.3.0 The mail server is not running\r\n", stdout);
		return EX_TEMPFAIL;
	}
	struct pollfd ends[] = {{server, POLLIN}, {STDIN_FILENO, POLLIN}};
	char reply[CHUNK], last = 0;
	ssize_t count = -1;
	/* Standard input is not polled until the server's greeting has arrived. */
	while (poll(ends, count < 0 ? 1 : 2, -1) > 0) {
		if (ends[0].revents) {
			count = read(server, reply, sizeof(reply));
			if (count <= 0 || write(STDOUT_FILENO, reply, (size_t)count) != count)
				break;
		} else if (!pass_input(server, &last)) {
			ends[1].fd = -1;
			shutdown(server, SHUT_WR);
		}
	}
	close(server);
	return count == 0 ? EX_OK : EX_IOERR;
}
