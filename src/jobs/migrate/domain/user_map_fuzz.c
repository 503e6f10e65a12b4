#include <assert.h>

#include "jobs/migrate/domain/user_map.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct mapped_user *users;
	size_t count, doubtful_line;
	if (user_map_parse(&op, slice_of(data, size), &users, &count, &doubtful_line))
		return 0;
	assert(count && doubtful_line < users[0].line);
	for (size_t i = 0; i < count; i++) {
		assert(!i || users[i].line > users[i - 1].line);
		assert(users[i].old_name.len && users[i].address.len);
		assert(slice_find_char(users[i].old_name, '\n') == users[i].old_name.len);
	}
	return 0;
}
