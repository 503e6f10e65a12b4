#include "net/session/framer_guard.h"

#include <setjmp.h>
#include <stdatomic.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"

#define LOG_INTERVAL_NS (10 * NS_PER_S)

HEALTH_SIGNAL(check_failed, HEALTH_SERVICE, 1,
	"a client's input met a bug within the last day, and only that connection was closed; "
	"report the line check-failed in the log",
	.traits = HEALTH_IS_LOCAL, .lasts_ns = 86400 * NS_PER_S);

static bool is_enabled;
static _Thread_local struct {
	jmp_buf way_out;
	const char *file;
	int line;
} failure;

void framer_guard_enable(void)
{
	is_enabled = true;
}

static void leave_framer(const char *file, int line)
{
	bounds_handler = NULL;
	failure.file = file;
	failure.line = line;
	longjmp(failure.way_out, 1);
}

static void report(const struct protocol *protocol)
{
	static _Atomic uint64_t quiet_until_ns;
	AUTO_OP(op, protocol->name);
	const char *source = arena_printf(&op.arena, "%s:%d", failure.file, failure.line);
	health_raise(&check_failed, source);

	const uint64_t now_ns = clock_monotonic_ns();
	uint64_t until_ns = quiet_until_ns;
	if (now_ns >= until_ns && atomic_compare_exchange_strong(
					  &quiet_until_ns, &until_ns, now_ns + LOG_INTERVAL_NS))
		log_error(NULL, "check-failed", FIELD_TEXT("protocol", protocol->name),
			FIELD_TEXT("source", source));
}

bool framer_guard_feed(const struct protocol *protocol, void *framer, unsigned mode,
	struct slice input, struct frame *ret_frame)
{
	if (setjmp(failure.way_out)) {
		report(protocol);
		return false;
	}

	bounds_handler = is_enabled ? leave_framer : NULL;
	*ret_frame = protocol->feed(framer, mode, input);
	bounds_handler = NULL;
	return true;
}
