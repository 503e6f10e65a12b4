#include "programs/runtime/privileges.h"

#include <errno.h>
#include <ftw.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

static struct error *find_user(struct op *op, const char *user, struct passwd *ret_user)
{
	struct passwd *found;
	size_t size = KIB(16);
	char *strings = arena_alloc(&op->arena, size);
	if (getpwnam_r(user, ret_user, strings, size, &found) != 0 || !found)
		return op_fail(op, ERR_INVALID, "the system user \"%s\" does not exist", user);
	return NULL;
}

struct error *privileges_check(struct op *op, const char *user)
{
	struct passwd found;
	if (geteuid() != 0)
		return NULL;
	if (!user)
		return op_fail(
			op, ERR_INVALID, "started as root, but the setting \"user\" is not set");
	return find_user(op, user, &found);
}

/* Root's supplementary groups during privileges_lend; a count of -1 means that it is not in
 * effect. */
static gid_t *own_groups;
static int own_group_count = -1;

static struct error *fail_to_act(struct op *op, const char *user)
{
	return op_fail(op, ERR_UNAVAILABLE, "cannot act as %s: %s", user, strerror(errno));
}

struct error *privileges_lend(struct op *op, const char *user)
{
	struct passwd found;
	if (geteuid() != 0 || !user)
		return NULL;
	TRY(find_user(op, user, &found));
	if (found.pw_uid == 0)
		return NULL;
	int count = getgroups(0, NULL);
	if (count < 0)
		return fail_to_act(op, user);
	own_groups = heap_alloc(sizeof(gid_t) * ((size_t)count + 1));
	if (getgroups(count, own_groups) != count || initgroups(user, found.pw_gid) != 0) {
		free(own_groups);
		return fail_to_act(op, user);
	}
	own_group_count = count;
	if (setegid(found.pw_gid) == 0 && seteuid(found.pw_uid) == 0)
		return NULL;
	struct error *err = fail_to_act(op, user);
	privileges_take_back();
	return err;
}

void privileges_take_back(void)
{
	if (own_group_count < 0)
		return;
	/* The real user is still root, so none of these calls can fail. */
	if (seteuid(0) < 0 || setegid(0) < 0 || setgroups((size_t)own_group_count, own_groups) < 0)
		abort();
	free(own_groups);
	own_group_count = -1;
}

/* nftw passes no context. Globals are safe here, because it runs before any other thread starts. */
static uid_t new_owner;
static gid_t new_group;

static int give_one(const char *path, const struct stat *stat, int type, struct FTW *place)
{
	/* The LMTP socket has a group of its own. */
	if (type == FTW_F && S_ISSOCK(stat->st_mode) && stat->st_uid == new_owner)
		return 0;
	return lchown(path, new_owner, new_group);
}

static struct error *give(struct op *op, uid_t owner, gid_t group, const char *directory)
{
	new_owner = owner;
	new_group = group;
	if (owner != 0 && nftw(directory, give_one, 16, FTW_PHYS) != 0)
		return op_fail(op, ERR_UNAVAILABLE, "cannot change the owner of %s to user %u: %s",
			directory, owner, strerror(errno));
	return NULL;
}

struct error *privileges_give(struct op *op, const char *user, const char *directory)
{
	struct passwd found;
	if (geteuid() != 0 || !user)
		return NULL;
	TRY(find_user(op, user, &found));
	return give(op, found.pw_uid, found.pw_gid, directory);
}

uid_t privileges_owner(const char *path)
{
	struct stat found;
	return stat(path, &found) == 0 ? found.st_uid : 0;
}

struct error *privileges_give_to(struct op *op, uid_t owner, const char *directory)
{
	struct passwd found;
	struct passwd *entry;
	size_t size = KIB(16);
	char *strings = arena_alloc(&op->arena, size);
	if (geteuid() != 0)
		return NULL;
	bool has_name = getpwuid_r(owner, &found, strings, size, &entry) == 0 && entry;
	return give(op, owner, has_name ? found.pw_gid : (gid_t)-1, directory);
}

struct error *privileges_drop(struct op *op, const char *user)
{
	struct passwd found;
	if (geteuid() != 0)
		return NULL;
	TRY(find_user(op, user, &found));
	if (found.pw_uid == 0)
		return NULL;
	if (initgroups(user, found.pw_gid) < 0 || setgid(found.pw_gid) < 0 ||
		setuid(found.pw_uid) < 0)
		return op_fail(
			op, ERR_UNAVAILABLE, "cannot switch to user %s: %s", user, strerror(errno));
	/* Verify that root cannot be regained. */
	if (setuid(0) == 0)
		return op_fail(op, ERR_INTERNAL, "still root after switching to %s", user);
	return NULL;
}
