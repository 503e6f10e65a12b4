sources += files(
  'arena.c',
  'background.c',
  'buf.c',
  'byte_cache.c',
  'clock.c',
  'clock_guard.c',
  'confined.c',
  'digest.c',
  'disk_room.c',
  'due_queue.c',
  'escape.c',
  'file_list.c',
  'hash_map.c',
  'health.c',
  'health_share.c',
  'log.c',
  'memory.c',
  'metric.c',
  'op.c',
  'parallel.c',
  'periodic.c',
  'quantity.c',
  'random.c',
  'secret_file.c',
  'setting.c',
  'slice.c',
  'steps.c',
  'suspects.c',
  'sync.c',
  'text_file.c',
  'uuid.c',
  'yaml_problem.c',
)

unit_tests += {
  'base': files('base_test.c'),
  'health': files('health_test.c'),
  'health_share': files('health_share_test.c'),
  'periodic': files('periodic_test.c'),
  'poison': files('poison_test.c'),
  'quantity': files('quantity_test.c'),
  'text_file': files('text_file_test.c'),
}
concurrent_tests += ['periodic']

fuzz_targets += {
  'text_file': files('text_file_fuzz.c'),
}
