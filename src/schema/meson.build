sources += files(
  'account.c',
  'admin.c',
  'cluster.c',
  'consumer.c',
  'content.c',
  'directory.c',
  'dirty.c',
  'import.c',
  'keys.c',
  'message.c',
  'row.c',
  'tables.c',
)
