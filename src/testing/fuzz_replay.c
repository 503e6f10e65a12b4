/* Runs a fuzz target without libFuzzer: fuzz_NAME FOLDER [COUNT]. It tries the empty input, each
 * file of the folder, and COUNT mutations of those files, which are the same in every run. After a
 * crash, the input is in fuzz_NAME.input, beside the program. */

#include <err.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/random.h"
#include "testing/fuzz_mutate.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

static struct slice read_seed(struct arena *arena, const char *path)
{
	struct stat status;
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &status) != 0)
		err(EXIT_FAILURE, "%s", path);

	const size_t size = (size_t)status.st_size;
	char *bytes = arena_alloc_raw(arena, size + 1);
	if (read(fd, bytes, size) != status.st_size)
		err(EXIT_FAILURE, "%s", path);
	close(fd);
	return slice_of(bytes, size);
}

/* The copy has the input's exact size, so that ASan sees a read beyond it. */
static void try_input(int record, struct slice input)
{
	uint8_t *bytes = heap_alloc(input.len ? input.len : 1);
	if (input.len)
		COPY_BYTES(bytes, input.len, input);
	if (pwrite(record, bytes, input.len, 0) < 0 || ftruncate(record, (off_t)input.len) != 0)
		err(EXIT_FAILURE, "cannot record the input");

	LLVMFuzzerTestOneInput(bytes, input.len);
	free(bytes);
}

int main(int argc, char **argv)
{
	struct arena arena = {0};
	glob_t paths;
	uint64_t count = 0, random = 1;
	if (argc < 2 || (argc > 2 && !slice_parse_u64(slice_from_cstr(argv[2]), &count)))
		errx(EXIT_FAILURE, "the arguments are FOLDER [COUNT]");
	/* NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread runs yet. */
	if (glob(arena_printf(&arena, "%s/*", argv[1]), GLOB_ERR, NULL, &paths) != 0)
		errx(EXIT_FAILURE, "%s has no seeds", argv[1]);

	const char *record_path = arena_printf(&arena, "%s.input", argv[0]);
	const int record = open(record_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	fprintf(stderr, "The last input is in %s.\n", record_path);

	struct slice *seeds = ARENA_ARRAY(&arena, struct slice, paths.gl_pathc);
	try_input(record, SLICE(""));
	for (size_t i = 0; i < paths.gl_pathc; i++) {
		seeds[i] = read_seed(&arena, paths.gl_pathv[i]);
		try_input(record, seeds[i]);
	}

	for (uint64_t i = 0; i < count && paths.gl_pathc; i++) {
		const struct arena_mark mark = arena_mark(&arena);
		const struct slice donor = seeds[random_seeded(&random) % paths.gl_pathc];
		try_input(record, fuzz_mutate(&arena, &random, seeds[i % paths.gl_pathc], donor));
		arena_release(&arena, mark);
	}

	close(record);
	globfree(&paths);
	arena_done(&arena);
	return EXIT_SUCCESS;
}
