/* Parses the records of RocksDB's write-ahead log. A record is a masked CRC-32C of type and payload
 * (4 bytes), the payload's length (2), its type (1) and the payload. No record crosses a block. */

#include "storage/engine/rocksdb/wal_scan.h"

#include <pthread.h>

#define HEADER_SIZE 7
/* The size of an empty write: a sequence number and a count of zero. The library writes one after
 * each recovery. */
#define EMPTY_WRITE_SIZE 12
#define CRC_POLYNOMIAL UINT32_C(0x82f63b78)
#define CRC_MASK_DELTA UINT32_C(0xa282ead8)

enum record_type { RECORD_FULL = 1, RECORD_FIRST, RECORD_MIDDLE, RECORD_LAST };

struct record {
	uint32_t masked_crc;
	size_t length;
	uint8_t type;
	struct slice rest; /* from the type byte to the end of the block */
};

static uint32_t crc_table[256];
static pthread_once_t crc_table_once = PTHREAD_ONCE_INIT;

static uint32_t crc_shift(uint32_t crc)
{
	return crc >> 1 ^ (crc & 1 ? CRC_POLYNOMIAL : 0);
}

static void fill_crc_table(void)
{
	for (uint32_t i = 0; i < ARRAY_SIZE(crc_table); i++) {
		crc_table[i] = i;
		for (int bit = 0; bit < 8; bit++)
			crc_table[i] = crc_shift(crc_table[i]);
	}
}

/* The caller has checked that the payload is within the block. */
static uint32_t crc_of(const struct record *record)
{
	uint32_t crc = UINT32_MAX;
	for (size_t i = 0; i <= record->length; i++)
		crc = crc >> 8 ^ crc_table[(uint8_t)crc ^ (uint8_t)AT(record->rest, i)];
	return ~crc;
}

static uint32_t unmask(uint32_t masked)
{
	uint32_t rotated = masked - CRC_MASK_DELTA;
	return rotated >> 17 | rotated << 15;
}

static struct record record_at(struct slice block, size_t at)
{
	const uint8_t *bytes = (const uint8_t *)SPAN(block, at, HEADER_SIZE);
	return (struct record){.masked_crc = bytes[0] | (uint32_t)bytes[1] << 8 |
					     (uint32_t)bytes[2] << 16 | (uint32_t)bytes[3] << 24,
		.length = bytes[4] | (size_t)bytes[5] << 8,
		.type = bytes[6],
		.rest = slice_from(block, at + HEADER_SIZE - 1)};
}

static bool is_valid(const struct record *record)
{
	return record->type >= RECORD_FULL && record->type <= RECORD_LAST &&
	       record->length < record->rest.len && crc_of(record) == unmask(record->masked_crc);
}

/* An interrupted write leaves bytes missing. It does not leave a record that is one bit away from
 * valid, so such a record was complete and may have been acknowledged. */
static bool has_one_flipped_bit(const struct record *record)
{
	for (int bit = 0; bit < 16; bit++) {
		struct record corrected = *record;
		corrected.length ^= (size_t)1 << bit;
		if (is_valid(&corrected))
			return true;
	}
	if (record->length >= record->rest.len)
		return false;
	uint32_t crc = crc_of(record);
	for (int bit = 0; bit < 32; bit++)
		if (crc == unmask(record->masked_crc ^ UINT32_C(1) << bit))
			return true;
	/* A CRC is linear: flipping the n-th bit from the end changes it by 1, shifted n times. */
	uint32_t difference = crc ^ unmask(record->masked_crc);
	uint32_t change = 1;
	for (size_t bit = 0; bit < (record->length + 1) * 8; bit++) {
		change = crc_shift(change);
		if (change == difference)
			return true;
	}
	return false;
}

static void take_record(struct wal_scan *scan, const struct record *record, uint64_t end)
{
	bool begins = record->type == RECORD_FULL || record->type == RECORD_FIRST;
	bool is_empty = record->type == RECORD_FULL && record->length == EMPTY_WRITE_SIZE;
	scan->is_damaged |= begins == scan->is_in_write;
	scan->is_corrupt |= scan->is_damaged && begins && !is_empty;
	scan->is_in_write = record->type == RECORD_FIRST || record->type == RECORD_MIDDLE;
	if (!scan->is_damaged && !scan->is_in_write)
		scan->good_bytes = end;
}

void wal_scan_block(struct wal_scan *scan, struct slice block)
{
	size_t at = 0;
	pthread_once(&crc_table_once, fill_crc_table);
	while (at + HEADER_SIZE <= block.len && !scan->is_corrupt) {
		struct record record = record_at(block, at);
		if (is_valid(&record)) {
			at += HEADER_SIZE + record.length;
			take_record(scan, &record, scan->offset + at);
			continue;
		}
		scan->is_corrupt = !scan->is_damaged && has_one_flipped_bit(&record);
		scan->is_damaged = true;
		/* The length may be what is damaged, so the next record may begin at any byte. */
		at++;
	}
	/* A remainder shorter than a header is padding at the end of a block, and a truncated
	 * record anywhere else. */
	scan->is_damaged |= at < block.len && at + HEADER_SIZE <= WAL_BLOCK_SIZE;
	scan->offset += block.len;
}

void wal_scan_end_file(struct wal_scan *scan)
{
	scan->is_damaged |= scan->is_in_write;
	scan->is_in_write = false;
	scan->offset = 0;
	if (scan->is_damaged)
		return;
	scan->good_file++;
	scan->good_bytes = 0;
}
