sources += files(
  'ahead.c',
  'clock_guard.c',
  'disk_room.c',
  'health_share.c',
  'last_run.c',
  'steps.c',
)

unit_tests += {
  'health_share': files('health_share_test.c'),
}
