sources += files(
  'arena.c',
  'buf.c',
  'byte_cache.c',
  'clock.c',
  'digest.c',
  'due_queue.c',
  'escape.c',
  'hash_map.c',
  'health.c',
  'log.c',
  'metric.c',
  'op.c',
  'random.c',
  'secret_file.c',
  'setting.c',
  'slice.c',
  'steps.c',
  'sync.c',
  'uuid.c',
)

unit_tests += {
  'base': files('base_test.c'),
  'health': files('health_test.c'),
}
