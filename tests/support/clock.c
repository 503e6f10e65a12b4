/* A preloaded library that lets a test move a program's clocks. The file HOLDFAST_CLOCK has two
 * numbers: the seconds that have been skipped, which every clock shows, and the error of the wall
 * clock. Unlike libfaketime, it also ends the waits that a jump has made due. */

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>
#include <dlfcn.h>

#define NS_PER_S 1000000000LL
#define LOOK_NS 20000000LL

static const volatile int64_t *shifts;
static int (*real_cond_wait)(
	pthread_cond_t *, pthread_mutex_t *, clockid_t, const struct timespec *);
static int (*real_sem_wait)(sem_t *, clockid_t, const struct timespec *);

__attribute__((constructor)) static void open_clock(void)
{
	const char *path = getenv("HOLDFAST_CLOCK");
	int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	void *mapped = mmap(NULL, 2 * sizeof(*shifts), PROT_READ, MAP_SHARED, fd, 0);
	if (mapped == MAP_FAILED)
		abort();
	close(fd);
	shifts = mapped;
	real_cond_wait = dlsym(RTLD_NEXT, "pthread_cond_clockwait");
	real_sem_wait = dlsym(RTLD_NEXT, "sem_clockwait");
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
	int result = (int)syscall(SYS_clock_gettime, clock, now);
	if (result || !shifts || clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID ||
		clock == CLOCK_THREAD_CPUTIME_ID)
		return result;
	now->tv_sec += shifts[0];
	if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)
		now->tv_sec += shifts[1];
	return 0;
}

int gettimeofday(struct timeval *now, void *zone)
{
	struct timespec exact;
	clock_gettime(CLOCK_REALTIME, &exact);
	*now = (struct timeval){exact.tv_sec, exact.tv_nsec / 1000};
	return 0;
}

time_t time(time_t *ret_now)
{
	struct timespec now;
	clock_gettime(CLOCK_REALTIME, &now);
	if (ret_now)
		*ret_now = now.tv_sec;
	return now.tv_sec;
}

static int64_t ns_until(clockid_t clock, const struct timespec *end)
{
	struct timespec now;
	clock_gettime(clock, &now);
	if (end->tv_sec - now.tv_sec > 1)
		return NS_PER_S;
	return (end->tv_sec - now.tv_sec) * NS_PER_S + end->tv_nsec - now.tv_nsec;
}

/* The end of the next short wait, on the real monotonic clock. */
static struct timespec next_look(clockid_t clock, const struct timespec *end)
{
	struct timespec at;
	const int64_t left_ns = ns_until(clock, end);
	syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &at);
	const int64_t ns = at.tv_nsec + (left_ns < 0 ? 0 : left_ns < LOOK_NS ? left_ns : LOOK_NS);
	return (struct timespec){at.tv_sec + ns / NS_PER_S, ns % NS_PER_S};
}

/* A wait that is not due ends as a spurious wake-up, so that no signal is missed. */
int pthread_cond_clockwait(
	pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t clock, const struct timespec *end)
{
	const struct timespec look = next_look(clock, end);
	int result = real_cond_wait(cond, mutex, CLOCK_MONOTONIC, &look);
	return result == ETIMEDOUT && ns_until(clock, end) > 0 ? 0 : result;
}

/* A condition does not tell its clock, but the monotonic one is decades behind the other. */
int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *end)
{
	return pthread_cond_clockwait(
		cond, mutex, end->tv_sec > 1000000000 ? CLOCK_REALTIME : CLOCK_MONOTONIC, end);
}

int sem_clockwait(sem_t *sem, clockid_t clock, const struct timespec *end)
{
	for (;;) {
		const struct timespec look = next_look(clock, end);
		int result = real_sem_wait(sem, CLOCK_MONOTONIC, &look);
		if (!result || errno != ETIMEDOUT || ns_until(clock, end) <= 0)
			return result;
	}
}

int sem_timedwait(sem_t *sem, const struct timespec *end)
{
	return sem_clockwait(sem, CLOCK_REALTIME, end);
}
