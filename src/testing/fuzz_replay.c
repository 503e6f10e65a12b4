/* Runs a fuzz target once on the empty input and on each file of a folder, without libFuzzer. */

#include <dirent.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

/* The buffer has the file's exact size, so that ASan sees a read beyond it. */
static int replay(int folder, const char *name)
{
	struct stat status;
	int fd = openat(folder, name, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &status) != 0) {
		perror(name);
		return -1;
	}
	size_t size = (size_t)status.st_size;
	uint8_t *bytes = malloc(size ? size : 1);
	int result = bytes && read(fd, bytes, size) == status.st_size ? 0 : -1;
	close(fd);
	fprintf(stderr, "%s%s\n", name, result ? " cannot be read" : "");
	if (result == 0)
		LLVMFuzzerTestOneInput(bytes, size);
	free(bytes);
	return result;
}

int main(int argc, char **argv)
{
	LLVMFuzzerTestOneInput((const uint8_t *)"", 0);
	if (argc < 2)
		return EXIT_SUCCESS;
	DIR *folder = opendir(argv[1]);
	if (!folder) {
		perror(argv[1]);
		return EXIT_FAILURE;
	}
	int result = 0;
	for (const struct dirent *entry; result == 0 && (entry = readdir(folder));)
		if (entry->d_name[0] != '.')
			result = replay(dirfd(folder), entry->d_name);
	closedir(folder);
	return result == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
