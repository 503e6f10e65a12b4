#include "base/confined/descriptors.h"

#include <sys/socket.h>

union control {
	struct cmsghdr header;
	char bytes[CMSG_SPACE(DESCRIPTORS_MAX * sizeof(int))];
};

bool descriptors_send(int socket, struct slice message, const struct descriptors *descriptors)
{
	const size_t size = descriptors->count * sizeof(int);
	union control control = {.bytes = {0}};
	control.header.cmsg_len = CMSG_LEN(size);
	control.header.cmsg_level = SOL_SOCKET;
	control.header.cmsg_type = SCM_RIGHTS;
	memcpy(CMSG_DATA(&control.header), descriptors->items, size);

	struct iovec piece = {(void *)(uintptr_t)message.ptr, message.len};
	const struct msghdr header = {.msg_iov = &piece,
		.msg_iovlen = 1,
		.msg_control = size ? &control : NULL,
		.msg_controllen = size ? CMSG_SPACE(size) : 0};
	return sendmsg(socket, &header, MSG_DONTWAIT | MSG_NOSIGNAL) == (ssize_t)message.len;
}

ssize_t descriptors_receive(
	int socket, void *buffer, size_t size, struct descriptors *ret_descriptors)
{
	union control control;
	struct iovec piece = {buffer, size};
	struct msghdr header = {.msg_iov = &piece,
		.msg_iovlen = 1,
		.msg_control = &control,
		.msg_controllen = CMSG_LEN(sizeof(ret_descriptors->items))};
	const ssize_t len = recvmsg(socket, &header, 0);

	*ret_descriptors = (struct descriptors){0};
	const struct cmsghdr *rights = len < 0 ? NULL : CMSG_FIRSTHDR(&header);
	if (rights && rights->cmsg_type == SCM_RIGHTS) {
		ret_descriptors->count = (rights->cmsg_len - CMSG_LEN(0)) / sizeof(int);
		memcpy(ret_descriptors->items, CMSG_DATA(rights),
			ret_descriptors->count * sizeof(int));
	}
	return len;
}
