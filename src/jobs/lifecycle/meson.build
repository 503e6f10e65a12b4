sources += files(
  'erase.c',
  'lifecycle.c',
  'procedures.c',
  'queued.c',
  'referrers.c',
  'replace.c',
  'ways.c',
  'ways_in.c',
  'ways_out.c',
)
