#include "programs/runtime/event_bus.h"

#include "storage/bus/local.h"
#include "storage/bus/postgresql/notify.h"
#include "storage/bus/rabbitmq/rabbitmq.h"
#include "programs/runtime/storage.h"

enum bus_kind { BUS_AUTO, BUS_LOCAL, BUS_RABBITMQ, BUS_POSTGRESQL };

static const char *const bus_kinds[] = {[BUS_AUTO] = "auto",
	[BUS_LOCAL] = "local",
	[BUS_RABBITMQ] = "rabbitmq",
	[BUS_POSTGRESQL] = "postgresql",
	NULL};

/* The maximum number of accounts with a pending notification on the local bus. */
#define LOCAL_WAITING 100000
/* The bus is reported only after this long, to allow for reconnecting. */
#define FAULT_AFTER_MS 3000

static struct {
	int kind; /* enum bus_kind */
} config;

/* clang-format off */
const struct setting event_bus_settings[] = {
	{"bus.kind", SETTING_CHOICE, &config.kind, .default_value = "auto", .choices = bus_kinds,
		.help = "How nodes notify each other of changes: local (no notifications; each node polls), rabbitmq or postgresql. auto uses RabbitMQ if bus.hosts is set, and otherwise PostgreSQL if that is the engine."},
	{},
};
/* clang-format on */

static bool is_rabbitmq(void)
{
	return config.kind == BUS_RABBITMQ || (config.kind == BUS_AUTO && rabbitmq_is_configured());
}

static bool engine_can_notify(void)
{
	return strcmp(storage_engine_name(), bus_kinds[BUS_POSTGRESQL]) == 0;
}

struct error *event_bus_check(struct op *op, const char **ret_setting)
{
	struct rabbitmq_options options;
	*ret_setting = "bus.kind";
	if (config.kind == BUS_POSTGRESQL && !engine_can_notify())
		return op_fail(op, ERR_INVALID, "postgresql requires engine.kind: postgresql");
	return is_rabbitmq() ? rabbitmq_read_settings(op, &options, ret_setting) : NULL;
}

struct error *event_bus_open(struct op *op, struct engine *engine, struct bus **ret_bus)
{
	struct rabbitmq_options options;
	const char *setting;
	if (!is_rabbitmq()) {
		*ret_bus = config.kind != BUS_LOCAL && engine_can_notify()
				   ? bus_postgresql_new(engine)
				   : bus_local_new(local_hub_new(LOCAL_WAITING));
		return NULL;
	}
	struct error *err = rabbitmq_read_settings(op, &options, &setting);
	if (err)
		return op_wrap(op, err, "%s", setting);
	*ret_bus = bus_rabbitmq_new(&options);
	return NULL;
}

const char *event_bus_fault(struct bus *bus, struct arena *arena)
{
	struct bus_status status;
	bus_get_status(bus, arena, &status);
	if (status.is_live || status.for_ms < FAULT_AFTER_MS)
		return NULL;
	const char *what =
		status.is_connected
			? "is not responding"
			: arena_printf(arena, "has been disconnected for %llu s: %s",
				  (unsigned long long)(status.for_ms / 1000),
				  status.trouble ? status.trouble : "no host was tried yet");
	return arena_printf(arena,
		"the event bus (%s) %s; sessions find other nodes' changes by polling",
		status.where ? status.where : status.kind, what);
}

struct error *event_bus_probe(struct op *op, struct bus *bus)
{
	return is_rabbitmq() && !event_bus_fault(bus, &op->arena) ? rabbitmq_probe(op, bus) : NULL;
}
