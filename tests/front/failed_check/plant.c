/* Makes each protocol's framer read beyond its input when it meets the word "hemlock". */

#include "net/session/framer_guard.h"

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names. */
__typeof__(framer_guard_feed) __real_framer_guard_feed, __wrap_framer_guard_feed;

static _Thread_local const struct protocol *sound;

/* The real framer runs first, so the failure leaves its state changed. */
static struct frame feed_with_bug(void *framer, unsigned mode, struct slice input)
{
	struct frame frame = sound->feed(framer, mode, input);
	const struct slice seen =
		frame.kind == FRAME_MORE ? input : slice_range(input, 0, frame.taken);
	if (slice_find(seen, SLICE("hemlock")) < seen.len)
		frame.taken += AT(input, input.len) == '\n';
	return frame;
}

bool __wrap_framer_guard_feed(const struct protocol *protocol, void *framer, unsigned mode,
	struct slice input, struct frame *ret_frame)
{
	struct protocol faulty = *protocol;
	faulty.feed = feed_with_bug;
	sound = protocol;
	return __real_framer_guard_feed(&faulty, framer, mode, input, ret_frame);
}
/* NOLINTEND(bugprone-reserved-identifier) */
