#include "base/health.h"

#include <pthread.h>
#include <stdio.h>

static struct health_signal *registered;
static size_t registered_count;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

void health_register(struct health_signal *signal)
{
	pthread_mutex_lock(&lock);
	signal->next = registered;
	registered = signal;
	registered_count++;
	pthread_mutex_unlock(&lock);
}

static void add_failures(struct health_signal *signal, unsigned count, const char *detail)
{
	pthread_mutex_lock(&lock);
	size_t len = strlen(detail);
	if (len >= sizeof(signal->detail)) {
		/* Findings are sent as JSON, so the cut must not split a UTF-8 sequence. */
		len = sizeof(signal->detail) - 1;
		while (len && ((unsigned char)detail[len] & 0xc0) == 0x80)
			len--;
	}
	memcpy(signal->detail, detail, len);
	signal->detail[len] = '\0';
	__atomic_store_n(&signal->failures, MIN_OF(signal->failures + count, signal->threshold),
		__ATOMIC_RELAXED);
	pthread_mutex_unlock(&lock);
}

void health_record(struct health_signal *signal, struct op *op, const struct error *err)
{
	if (!err)
		health_clear(signal);
	else if (err->kind != ERR_CANCELLED)
		add_failures(signal, 1, error_chain(&op->arena, err));
}

void health_raise(struct health_signal *signal, const char *detail)
{
	add_failures(signal, signal->threshold, detail);
}

void health_clear(struct health_signal *signal)
{
	if (!__atomic_load_n(&signal->failures, __ATOMIC_RELAXED))
		return;
	pthread_mutex_lock(&lock);
	__atomic_store_n(&signal->failures, 0, __ATOMIC_RELAXED);
	pthread_mutex_unlock(&lock);
}

void health_findings(struct arena *arena, struct slice **ret_findings, size_t *ret_count)
{
	pthread_mutex_lock(&lock);
	struct slice *findings = ARENA_ARRAY(arena, struct slice, registered_count + 1);
	size_t count = 0;
	for (const struct health_signal *signal = registered; signal; signal = signal->next)
		if (signal->failures >= signal->threshold)
			findings[count++] = slice_from_cstr(arena_printf(arena, "%s%s%s",
				signal->problem, signal->detail[0] ? ": " : "", signal->detail));
	pthread_mutex_unlock(&lock);
	*ret_findings = findings;
	*ret_count = count;
}
