"""All rows in the order in which they run, and the operations that have none."""

from wide import imap_rows, jmap_rows, neighbour_rows, protocol_rows, route_rows, task_rows

ROWS = [
    # These leave the site nearly as it was.
    *imap_rows.ROWS,
    *protocol_rows.ROWS,
    *jmap_rows.ROWS,
    *neighbour_rows.ROWS,
    *route_rows.ROWS,
    *task_rows.ROWS,
    # These add to the vault and the journal, or use data up.
    *task_rows.BULK,
    *imap_rows.BULK,
    *route_rows.BULK,
    # These change the server's settings, or remove the large account.
    *route_rows.DEAD_LETTERS,
    *route_rows.END_OF_ALICE,
    task_rows.ENCRYPTION,
]

NOT_TIMED = {
    "requires a cluster over Cassandra": [
        "GET consistency",
        "PUT consistency/{kind}/pin",
        "DELETE consistency/{kind}/pin",
        "POST data-centers/{data_center}/drain",
        "POST data-centers/{data_center}/failover",
        "POST data-centers/{data_center}/rejoin",
        "POST users/{address}/move",
        "task reconcile",
    ],
    "is a node's share of a task in a cluster": ["task scrub-part", "task backup-part"],
    "requires an object store": ["task move-content", "task empty-fallback"],
    "requires rspamd": ["POST users/{address}/quarantine/{mail}/release"],
    "requires a write that the store has left uncertain": [
        "GET uncertain/{operation}",
        "POST uncertain/{operation}/resolve",
    ],
    "requires a second engine, as in bench/run store-copy": ["POST store/copy"],
    "stops the server": ["POST store/stop"],
}
