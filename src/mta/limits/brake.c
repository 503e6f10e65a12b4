#include "mta/limits/brake.h"

#include "base/clock.h"
#include "base/log.h"
#include "mta/limits/limits.h"
#include "storage/engine/rows.h"
#include "storage/schema/queue.h"
#include "users/directory/accounts.h"
#include "users/directory/addresses/send_as.h"

/* The brake is not set for this long after a release. The released mail would otherwise set it
 * again. */
#define TRUSTED_US (86400 * US_PER_S)
#define NAMED_MAX 5
#define HEALTH_DEADLINE_NS NS_PER_S

static struct engine *engine_of(struct accounts *accounts)
{
	return mail_store_engine(accounts_store(accounts));
}

static struct slice partition_of(struct op *op, struct accounts *accounts)
{
	return key_queue_shard(&op->arena, 0, engine_of(accounts)->datacenter);
}

/* A damaged row counts as a brake that is set. A release replaces the row. */
static struct sending_brake decode(struct op *op, const struct engine_row *row)
{
	struct sending_brake brake;
	return row_decode(op, &sending_brake_row, row->value, &brake)
		       ? (struct sending_brake){1, SLICE("its record is damaged")}
		       : brake;
}

/* ret_row->key is empty if there is no row. */
static struct error *read_brake(struct op *op, struct accounts *accounts, struct account_id account,
	struct sending_brake *ret_brake, struct engine_row *ret_row)
{
	const struct slice key = key_id_row(&op->arena, 0, account.uuid);
	bool found;
	TRY(engine_get(engine_of(accounts), op, &sending_brake_table, partition_of(op, accounts),
		key, READ_NORMAL, &found, ret_row));
	*ret_brake = found ? decode(op, ret_row) : (struct sending_brake){0};
	*ret_row = found ? (struct engine_row){key, .version = ret_row->version}
			 : (struct engine_row){0};
	return NULL;
}

static struct error *write_brake(struct op *op, struct accounts *accounts,
	struct account_id account, const struct sending_brake *brake, uint64_t stored_version)
{
	return rows_put(engine_of(accounts), op, &sending_brake_table, partition_of(op, accounts),
		key_id_row(&op->arena, 0, account.uuid), &sending_brake_row, brake,
		rows_version_above(stored_version));
}

struct error *brake_get(struct op *op, struct accounts *accounts, struct account_id account,
	struct sending_brake *ret_brake)
{
	return read_brake(op, accounts, account, ret_brake, &(struct engine_row){0});
}

struct error *brake_set(
	struct op *op, struct accounts *accounts, struct account_id account, const char *reason)
{
	const uint64_t now_us = clock_realtime_us();
	struct sending_brake brake;
	struct engine_row row;
	TRY(read_brake(op, accounts, account, &brake, &row));
	if (brake_holds(&brake) || now_us < brake.released_us + TRUSTED_US)
		return NULL;

	struct slice login, *domains;
	size_t domain_count;
	uint64_t own_limit;
	TRY(account_address(op, accounts, account, &login));
	TRY(sending_limit_get(op, accounts, (struct limit_owner){account}, &own_limit));
	TRY(send_as_list(op, accounts, login, &domains, &domain_count));
	if (own_limit || domain_count)
		return NULL;

	TRY(write_brake(op, accounts, account,
		&(struct sending_brake){now_us, slice_from_cstr(reason)}, row.version));
	log_warn(
		op, "sending-brake-set", FIELD_SLICE("login", login), FIELD_TEXT("reason", reason));
	return NULL;
}

struct error *brake_release(struct op *op, struct accounts *accounts, struct account_id account)
{
	struct sending_brake brake;
	struct engine_row row;
	TRY(read_brake(op, accounts, account, &brake, &row));
	if (!brake_holds(&brake))
		return NULL;
	brake.released_us = clock_realtime_us();
	return write_brake(op, accounts, account, &brake, row.version);
}

struct error *brake_forget(struct op *op, struct accounts *accounts, struct account_id account)
{
	struct engine_row row;
	TRY(read_brake(op, accounts, account, &(struct sending_brake){0}, &row));
	return row.key.len ? rows_delete(engine_of(accounts), op, &sending_brake_table,
				     partition_of(op, accounts), &row, 1)
			   : NULL;
}

static struct error *report_brakes(
	struct op *op, struct accounts *accounts, struct health_report *report)
{
	struct engine_rows rows;
	size_t held = 0;
	TRY(engine_scan_or_relaxed(engine_of(accounts), op, &sending_brake_table,
		partition_of(op, accounts), SLICE_NONE, SLICE_NONE, SIZE_MAX, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		const struct sending_brake brake = decode(op, &rows.rows[i]);
		struct account_id account;
		struct slice login;
		if (!brake_holds(&brake) ||
			!uuid_from_slice(slice_from(rows.rows[i].key, 1), &account.uuid))
			continue;
		/* A user who was removed in another data centre is not listed, because that user
		 * can send nothing more. */
		struct error *err = account_address(op, accounts, account, &login);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		if (!err && ++held <= NAMED_MAX)
			health_report_add(report, HEALTH_LOGINS,
				arena_printf(report->arena,
					"the brake holds the mail of " SLICE_FMT
					" to other servers, because " SLICE_FMT
					"; if the password is stolen, run holdfastctl user "
					"lockdown ADDRESS, and otherwise holdfastctl user release "
					"ADDRESS",
					SLICE_ARG(login), SLICE_ARG(brake.reason)));
	}
	if (held > NAMED_MAX)
		health_report_add(report, HEALTH_LOGINS,
			arena_printf(report->arena,
				"the brake holds the mail of %zu more logins; see "
				"sending-brake-set "
				"in the log",
				held - NAMED_MAX));
	return NULL;
}

void brake_find_faults(struct op *op, struct accounts *accounts, struct health_report *report)
{
	const uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), HEALTH_DEADLINE_NS);
	struct error *err = report_brakes(op, accounts, report);
	op->deadline_ns = deadline_ns;

	/* An outage of the store has a finding of its own. */
	if (err && !error_is_outage(err))
		health_report_add(report, HEALTH_LOGINS,
			arena_printf(report->arena,
				"the logins whose mail the brake holds cannot be read: %s",
				error_chain(&op->arena, err)));
}
