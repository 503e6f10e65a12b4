sources += files(
  'add.c',
  'blame.c',
  'cut.c',
  'filter.c',
  'history.c',
  'inherit.c',
  'items.c',
  'leases.c',
  'manage.c',
  'outcome.c',
  'queue.c',
  'restore.c',
  'scan.c',
  'schedule.c',
  'slots.c',
  'turns.c',
  'work.c',
  'workers.c',
)

unit_tests += {
  'queue_inherit': files('inherit_test.c'),
  'queue': files('queue_test.c'),
}
