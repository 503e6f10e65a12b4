/* Keeps the host IDs of the expected cluster, in memory and in a file. */

#include "wire/cql/cql_identity.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/file.h"
#include "base/sync.h"

/* Beyond this, the host that was learned first is forgotten. */
#define HOSTS_MAX 4096

struct cql_identity {
	struct mutex file_lock; /* held while the file is written; taken before `lock` */
	const char *path;       /* under file_lock; NULL: nothing is written */
	struct mutex lock;
	struct uuid hosts[HOSTS_MAX];
	size_t count;
	uint64_t added, saved; /* the file is complete when they are equal */
};

struct cql_identity *cql_identity_new(void)
{
	struct cql_identity *identity = HEAP_NEW(struct cql_identity);
	mutex_init(&identity->file_lock);
	mutex_init(&identity->lock);
	return identity;
}

void cql_identity_free(struct cql_identity *identity)
{
	mutex_done(&identity->file_lock);
	mutex_done(&identity->lock);
	free(identity);
}

static bool has(const struct cql_identity *identity, struct uuid host)
{
	for (size_t i = 0; i < identity->count; i++)
		if (uuid_equal(identity->hosts[i], host))
			return true;
	return false;
}

static void add(struct cql_identity *identity, struct uuid host)
{
	if (uuid_is_nil(host) || has(identity, host))
		return;
	if (identity->count == HOSTS_MAX)
		memmove(identity->hosts, identity->hosts + 1, --identity->count * sizeof(host));
	identity->hosts[identity->count++] = host;
	identity->added++;
}

bool cql_identity_has(struct cql_identity *identity, struct uuid host)
{
	AUTO_LOCK(&identity->lock);
	return has(identity, host);
}

bool cql_identity_admit(
	struct cql_identity *identity, const struct uuid *hosts, size_t count, bool *ret_has_grown)
{
	AUTO_LOCK(&identity->lock);
	uint64_t before = identity->added;
	bool is_ours = !identity->count;
	for (size_t i = 0; i < count && !is_ours; i++)
		is_ours = has(identity, hosts[i]);
	for (size_t i = 0; i < count && is_ours; i++)
		add(identity, hosts[i]);
	*ret_has_grown = identity->added != before;
	return is_ours;
}

static struct error *read_hosts(
	struct op *op, struct cql_identity *identity, const char *path, FILE *file)
{
	char line[64];
	AUTO_LOCK(&identity->lock);
	for (size_t number = 1; fgets(line, sizeof(line), file); number++) {
		struct uuid host;
		if (number > HOSTS_MAX || !uuid_parse(slice_trim(slice_from_cstr(line)), &host))
			return op_fail(op, ERR_INVALID,
				"%s, line %zu: expected a Cassandra host ID; check "
				"cassandra.contact_points, then remove the file",
				path, number);
		add(identity, host);
	}
	identity->saved = identity->added;
	return ferror(file) ? op_fail(op, ERR_INVALID, "cannot read %s: %s", path, strerror(errno))
			    : NULL;
}

struct error *cql_identity_load(struct op *op, struct cql_identity *identity, const char *path)
{
	FILE *file = fopen(path, "re");
	if (!file && errno == ENOENT)
		return NULL;
	if (!file)
		return op_fail(op, ERR_INVALID, "cannot read %s: %s", path, strerror(errno));
	struct error *err = read_hosts(op, identity, path, file);
	fclose(file);
	return err;
}

void cql_identity_keep_in(struct cql_identity *identity, const char *path)
{
	AUTO_LOCK(&identity->file_lock);
	identity->path = path;
}

static struct error *write_hosts(
	struct op *op, const char *path, const struct uuid *hosts, size_t count)
{
	struct buf text = buf_in(&op->arena);
	for (size_t i = 0; i < count; i++)
		buf_printf(&text, "%s\n", uuid_text(&op->arena, hosts[i]));
	return file_replace(op, path, buf_as_slice(&text));
}

struct error *cql_identity_save(struct op *op, struct cql_identity *identity)
{
	AUTO_LOCK(&identity->file_lock);
	mutex_lock(&identity->lock);
	uint64_t added = identity->added;
	size_t count = added == identity->saved ? 0 : identity->count;
	struct uuid *hosts = ARENA_ARRAY(&op->arena, struct uuid, count + 1);
	memcpy(hosts, identity->hosts, count * sizeof(*hosts));
	mutex_unlock(&identity->lock);
	if (!identity->path || !count)
		return NULL;
	TRY(write_hosts(op, identity->path, hosts, count));
	AUTO_LOCK(&identity->lock);
	identity->saved = added;
	return NULL;
}
