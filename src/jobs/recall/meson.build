sources += files(
  'reach.c',
  'records.c',
  'scan.c',
  'waiting.c',
)
