# Each folder adds to these: `sources` (files), `unit_tests` and `fuzz_targets` (name: file), and
# `concurrent_tests` (names of unit tests that run threads: they run under ThreadSanitizer too).
# `engine_tests` are built here and run by tests/engines, which starts what they need.
sources = []
unit_tests = {}
concurrent_tests = []
fuzz_targets = {}
engine_tests = {}

# Lowest layer first; a folder is built once it has a meson.build.
fs = import('fs')
folders = [
  'base',
  'format',
  'net',
  'session',
  'wire/cql',
  'wire/http',
  'wire/imap',
  'wire/s3',
  'schema',
  'engine',
  'engine/cassandra',
  'blob',
  'index',
  'index/fts5',
  'index/opensearch',
  'bus',
  'bus/rabbitmq',
  'consistency',
  'backup',
  'commit',
  'mailbox',
  'account',
  'search',
  'consumer',
  'import',
  'task',
  'delivery',
  'front/imap',
  'front/smtp',
  'front/pop3',
  'front/admin',
  'app',
]
foreach folder : folders
  if fs.exists(folder / 'meson.build')
    subdir(folder)
  endif
endforeach

holdfast = static_library(
  'holdfast',
  sources,
  include_directories: includes,
  dependencies: dependencies,
)

holdfastd = executable(
  'holdfastd',
  'app/main.c',
  include_directories: includes,
  link_with: holdfast,
  dependencies: dependencies,
  install: true,
  install_dir: get_option('sbindir'),
)

executable(
  'holdfastctl',
  files('app/ctl.c', 'app/ctl_backup.c', 'app/ctl_client.c', 'app/ctl_export.c', 'app/ctl_import.c', 'app/ctl_import_imap.c',
    'app/ctl_letters.c', 'app/ctl_password.c', 'app/ctl_progress.c', 'app/ctl_restore.c',
    'app/ctl_offline.c', 'app/ctl_salvage.c',
    'app/ctl_schema.c', 'app/ctl_table.c', 'app/ctl_users.c',
    'app/ctl_vault.c',
    'app/import.c', 'app/maildir_keywords.c', 'app/mbox_file.c'),
  include_directories: includes,
  link_with: holdfast,
  dependencies: dependencies,
  install: true,
)

concurrent_programs = []
foreach name, file : unit_tests
  program = executable(
    'test_' + name,
    file,
    include_directories: includes,
    link_with: holdfast,
    dependencies: dependencies + [cmocka],
  )
  test(
    name,
    program,
    suite: name in concurrent_tests ? ['unit', 'concurrent'] : ['unit'],
    protocol: 'exitcode',
    timeout: 900,
  )
  if name in concurrent_tests
    concurrent_programs += program
  endif
endforeach
alias_target('concurrent-tests', concurrent_programs)

foreach name, file : engine_tests
  executable(
    'test_' + name,
    file,
    include_directories: includes,
    link_with: holdfast,
    dependencies: dependencies + [cmocka],
  )
endforeach

if get_option('fuzz')
  foreach name, file : fuzz_targets
    executable(
      'fuzz_' + name,
      file,
      include_directories: includes,
      link_with: holdfast,
      dependencies: dependencies,
      link_args: '-fsanitize=fuzzer',
    )
  endforeach
endif
