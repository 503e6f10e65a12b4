#include "wire/tls/authorities.h"

#include <glob.h>
#include <limits.h>
#include <openssl/err.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/ca_file.h"
#include "base/hash_map.h"
#include "base/tls_client.h"

struct loaded {
	SSL_CTX *context; /* NULL: the file cannot be read */
	uint64_t stamp;
};

/* The CA certificates for the request that the spawner is serving. */
static const struct loaded *current;

static const char *system_path(const char *variable, const char *usual)
{
	const char *path = secure_getenv(variable);
	return path ? path : usual;
}

static const char *system_file(void)
{
	return system_path(X509_get_default_cert_file_env(), X509_get_default_cert_file());
}

static const char *system_folders(void)
{
	return system_path(X509_get_default_cert_dir_env(), X509_get_default_cert_dir());
}

/* OpenSSL would read the files of these folders only during a handshake. */
static void add_system(struct arena *arena, SSL_CTX *context)
{
	struct slice rest = slice_from_cstr(system_folders()), folder;
	(void)SSL_CTX_load_verify_file(context, system_file());
	while (slice_split(&rest, ':', &folder)) {
		glob_t files;
		if (glob(arena_printf(arena, SLICE_FMT "/????????.[0-9]", SLICE_ARG(folder)),
			    GLOB_NOSORT, NULL, &files))
			continue;
		for (size_t i = 0; i < files.gl_pathc; i++)
			(void)SSL_CTX_load_verify_file(context, files.gl_pathv[i]);
		globfree(&files);
	}
}

static SSL_CTX *load(struct arena *arena, const char *ca_file)
{
	SSL_CTX *context = tls_client_context_new();
	if (!context || SSL_CTX_dane_enable(context) <= 0 ||
		(ca_file && !SSL_CTX_load_verify_file(context, ca_file))) {
		SSL_CTX_free(context);
		ERR_clear_error();
		return NULL;
	}

	if (!ca_file)
		add_system(arena, context);
	ERR_clear_error();
	SSL_CTX_dane_set_flags(context, DANE_FLAG_NO_DANE_EE_NAMECHECKS); /* RFC 7672 3.1.1 */
	SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION);
	return context;
}

static struct error *unreadable(struct op *op, const char *file)
{
	return file ? op_fail(op, ERR_INVALID, "%s must be a readable file of PEM certificates",
			      file)
		    : op_fail(op, ERR_INTERNAL, "OpenSSL cannot create a client context");
}

struct error *authorities_check_file(struct op *op, const char *file)
{
	SSL_CTX *context = load(&op->arena, file);
	if (!context)
		return unreadable(op, file);
	SSL_CTX_free(context);
	return NULL;
}

struct slice authorities_encode(const char *ca_file)
{
	return slice_range(slice_from_cstr(ca_file ? ca_file : ""), 0, PATH_MAX);
}

static const char *ca_file_of(struct arena *arena, struct slice setup)
{
	return setup.len ? arena_cstr(arena, setup) : NULL;
}

void authorities_warm_up(struct slice setup)
{
	static struct hash_map all;
	AUTO_OP(op, "authorities");
	if (!current)
		hash_map_init(&all);
	struct loaded *loaded = hash_map_find(&all, setup);
	if (!loaded) {
		loaded = HEAP_NEW(struct loaded);
		hash_map_put(&all, setup, loaded);
	}
	current = loaded;

	const char *ca_file = ca_file_of(&op.arena, setup);
	const uint64_t stamp =
		file_stamp(ca_file) + file_stamp(system_file()) + file_stamp(system_folders());
	/* While a file is being replaced, the earlier certificates stay. */
	SSL_CTX *fresh =
		loaded->context && loaded->stamp == stamp ? NULL : load(&op.arena, ca_file);
	if (fresh) {
		SSL_CTX_free(loaded->context);
		*loaded = (struct loaded){fresh, stamp};
	}
}

struct error *authorities_prepare(struct op *op, struct slice setup)
{
	return current->context ? NULL : unreadable(op, ca_file_of(&op->arena, setup));
}

SSL_CTX *authorities_context(void)
{
	return current->context;
}
