#include "programs/runtime/feature_gate.h"

#include "base/clock.h"
#include "base/health.h"
#include "base/metric.h"
#include "storage/cluster/features.h"
#include "programs/runtime/app_settings.h"

#define TIMEOUT_NS (3 * NS_PER_S)

HEALTH_SIGNAL(gate_fails, HEALTH_NODES, 3, "the node cannot register its feature level");
METRIC_GAUGE(level_supported, "feature_level_supported",
	"The highest feature level that this node supports");
METRIC_GAUGE(level_enabled, "feature_level_enabled", "The feature level that the cluster uses");

struct error *feature_gate_pass(struct op *op, struct engine *engine, struct uuid node)
{
	AUTO_OP(gate, "feature gate");
	uint32_t enabled;
	uint32_t supported = app_config.feature_level ? (uint32_t)app_config.feature_level
						      : FEATURE_LEVEL_LATEST;
	if (supported < FEATURE_LEVEL_OLDEST)
		return op_fail(op, ERR_INVALID, "tests.feature_level must be 0, or at least %d",
			FEATURE_LEVEL_OLDEST);
	metric_set(&level_supported, supported);
	gate.deadline_ns = clock_monotonic_ns() + TIMEOUT_NS;
	struct error *err = features_negotiate(&gate, engine, node, supported, &enabled);
	health_record(&gate_fails, &gate, err);
	if (!enabled)
		return op_error_copy(op, err);
	if (enabled > supported)
		return op_fail(op, ERR_INVALID,
			"the data uses feature level %u, and this Holdfast supports up to %u: run "
			"a newer release",
			enabled, supported);
	features_use(enabled);
	metric_set(&level_enabled, enabled);
	return NULL;
}
