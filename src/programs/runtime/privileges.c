#include "programs/runtime/privileges.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/syscall.h>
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
static char *own_home; /* NULL unless privileges_lend has changed HOME */

static void set_home(const char *home)
{
	/* NOLINTNEXTLINE(concurrency-mt-unsafe): it only replaces the value of a variable. */
	if (setenv("HOME", home, true) != 0)
		abort();
}

/* Changes HOME to the user's home if the user may not enter the current one, because libpq looks
 * for certificates there and would fail. Returns the former value on the heap, or NULL if HOME is
 * unchanged. */
static char *leave_closed_home(const struct passwd *user)
{
	const char *home = secure_getenv("HOME");
	if (!home || faccessat(AT_FDCWD, home, X_OK, AT_EACCESS) == 0 || errno != EACCES)
		return NULL;
	char *former = heap_cstr(slice_from_cstr(home));
	set_home(user->pw_dir ? user->pw_dir : "/");
	return former;
}

static struct error *fail_to_act(struct op *op, const char *user)
{
	return op_fail(op, ERR_UNAVAILABLE, "cannot act as %s: %s", user, strerror(errno));
}

/* Takes on the user's effective ids and groups. A user without a name gets no supplementary
 * groups. */
static struct error *lend(struct op *op, const struct passwd *to)
{
	const char *name = to->pw_name;
	const uid_t user = to->pw_uid;
	const gid_t group = to->pw_gid;
	const char *shown = name ? name : arena_printf(&op->arena, "user %u", user);
	int count = getgroups(0, NULL);
	if (count < 0)
		return fail_to_act(op, shown);
	own_groups = heap_alloc(sizeof(gid_t) * ((size_t)count + 1));
	if (getgroups(count, own_groups) != count ||
		(name ? initgroups(name, group) : setgroups(1, &group)) != 0) {
		free(own_groups);
		return fail_to_act(op, shown);
	}
	own_group_count = count;
	if (setegid(group) == 0 && seteuid(user) == 0) {
		own_home = leave_closed_home(to);
		return NULL;
	}
	struct error *err = fail_to_act(op, shown);
	privileges_take_back();
	return err;
}

struct error *privileges_lend(struct op *op, const char *user)
{
	struct passwd found;
	if (geteuid() != 0 || !user)
		return NULL;
	TRY(find_user(op, user, &found));
	return found.pw_uid ? lend(op, &found) : NULL;
}

struct error *privileges_lend_to_owner(struct op *op, const char *path)
{
	struct stat status;
	struct passwd found, *entry;
	if (geteuid() != 0 || stat(path, &status) != 0 || status.st_uid == 0)
		return NULL;

	char *strings = arena_alloc(&op->arena, KIB(16));
	if (getpwuid_r(status.st_uid, &found, strings, KIB(16), &entry) == 0 && entry)
		return lend(op, &found);
	return lend(op, &(struct passwd){.pw_uid = status.st_uid, .pw_gid = status.st_gid});
}

/* A failure is ignored: an access that needs the capability then fails with an error of its own. */
void privileges_keep_file_access(void)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};
	if (own_group_count < 0 || syscall(SYS_capget, &header, sets) != 0)
		return;
	sets[0].effective |= sets[0].permitted & CAP_TO_MASK(CAP_DAC_OVERRIDE);
	(void)syscall(SYS_capset, &header, sets);
}

void privileges_take_back(void)
{
	if (own_group_count < 0)
		return;
	/* The real user is still root, so none of these calls can fail. */
	if (seteuid(0) < 0 || setegid(0) < 0 || setgroups((size_t)own_group_count, own_groups) < 0)
		abort();
	if (own_home)
		set_home(own_home);
	free(own_home);
	own_home = NULL;
	free(own_groups);
	own_group_count = -1;
}

/* nftw passes no context. Globals are safe here, because it runs before any other thread starts. */
static uid_t new_owner;
static gid_t new_group;

static int give_one(const char *path, const struct stat *stat, int type, struct FTW *place)
{
	/* The LMTP socket is skipped, so that it keeps the group from lmtp.socket_group. */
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
	free(leave_closed_home(&found));
	/* Verify that root cannot be regained. */
	if (setuid(0) == 0)
		return op_fail(op, ERR_INTERNAL, "still root after switching to %s", user);
	return NULL;
}
