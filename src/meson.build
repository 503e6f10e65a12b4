# Each folder adds to these: `sources` (files), `unit_tests` and `fuzz_targets` (name: file), and
# `concurrent_tests` (names of unit tests that run threads: they run under ThreadSanitizer too).
# `engine_tests` are built here and run by tests/engines, which starts what they need.
sources = []
testing_sources = []
unit_tests = {}
concurrent_tests = []
fuzz_targets = {}
engine_tests = {}

embed = find_program('../tools/embed-text')

# Lowest layer first.
folders = [
  'base',
  'format',
  'net',
  'session',
  'wire/cql',
  'wire/dns',
  'wire/http',
  'wire/imap',
  'wire/ldap',
  'wire/milter',
  'wire/postgresql',
  'wire/s3',
  'wire/smtp',
  'wire/remote',
  'schema',
  'engine',
  'engine/cassandra',
  'engine/postgresql',
  'blob',
  'index',
  'index/fts5',
  'index/opensearch',
  'bus',
  'bus/postgresql',
  'bus/rabbitmq',
  'consistency',
  'backup',
  'cluster',
  'commit',
  'mail/model',
  'mail/snapshot',
  'mail/store',
  'mail/catalog',
  'mail/vault',
  'mail/image',
  'mail/undo',
  'mail/repair',
  'mail/merge',
  'mail/gc',
  'mail/maildrop',
  'follow',
  'search',
  'activity',
  'directory',
  'auth',
  'access',
  'query',
  'sieve/language',
  'sieve/scripts',
  'consumer',
  'extension',
  'migrate',
  'backup/logical',
  'task',
  'mail/identity',
  'mta/envelope',
  'mta/mailauth',
  'mta/transport',
  'mta/limits',
  'mta/queue',
  'mta/repository',
  'mta/scan',
  'mta/rules',
  'mta/tracking',
  'mta/local',
  'mta/intake',
  'mta/dispatch',
  'front/imap',
  'front/smtp',
  'front/pop3',
  'front/managesieve',
  'front/http',
  'front/jmap',
  'front/jmap/http',
  'front/jmap/push',
  'front/admin',
  'front/admin/james',
  'config',
  'runtime',
  'testing',
]
foreach folder : folders
  subdir(folder)
endforeach

holdfast = static_library(
  'holdfast',
  sources,
  include_directories: includes,
  dependencies: dependencies,
)

# Test doubles and contract suites. The two programs never link this.
testing = static_library(
  'testing',
  testing_sources,
  include_directories: includes,
  dependencies: dependencies + [cmocka],
  build_by_default: false,
)

# These two folders have no meson.build: subdir() would create a build folder with the program's name.
holdfastd_sources = files(
  'holdfastd/advice.c',
  'holdfastd/listed_domains.c',
  'holdfastd/mail_probe.c',
  'holdfastd/main.c',
  'holdfastd/notify.c',
  'holdfastd/pop3_profile.c',
  'holdfastd/preflight.c',
  'holdfastd/sending.c',
  'holdfastd/server.c',
  'holdfastd/site_watch.c',
  'holdfastd/storage_health.c',
  'holdfastd/storage_work.c',
)
holdfastctl_sources = files(
  'holdfastctl/completion.c',
  'holdfastctl/ctl.c',
  'holdfastctl/ctl_client.c',
  'holdfastctl/ctl_password.c',
  'holdfastctl/ctl_progress.c',
  'holdfastctl/ctl_qr_code.c',
  'holdfastctl/ctl_table.c',
  'holdfastctl/ctl_task.c',
  'holdfastctl/ctl_values.c',
  'holdfastctl/help.c',
  'holdfastctl/help_text.c',
  'holdfastctl/init/ctl_init.c',
  'holdfastctl/init/ctl_init_config.c',
  'holdfastctl/init/ctl_init_host.c',
  'holdfastctl/mail/ctl_dkim.c',
  'holdfastctl/mail/ctl_domain_dns.c',
  'holdfastctl/mail/ctl_letters.c',
  'holdfastctl/mail/ctl_queue.c',
  'holdfastctl/mail/ctl_repository.c',
  'holdfastctl/mail/ctl_rules.c',
  'holdfastctl/mail/sendmail.c',
  'holdfastctl/storage/ctl_backup.c',
  'holdfastctl/storage/ctl_copy_rows.c',
  'holdfastctl/storage/ctl_backup_runs.c',
  'holdfastctl/storage/ctl_data_centres.c',
  'holdfastctl/storage/ctl_offline.c',
  'holdfastctl/storage/ctl_restore.c',
  'holdfastctl/storage/ctl_restore_account.c',
  'holdfastctl/storage/ctl_restore_run.c',
  'holdfastctl/storage/ctl_salvage.c',
  'holdfastctl/storage/ctl_schema.c',
  'holdfastctl/storage/missing_mail.c',
  'holdfastctl/transfer/ctl_export.c',
  'holdfastctl/transfer/ctl_import.c',
  'holdfastctl/transfer/ctl_import_imap.c',
  'holdfastctl/transfer/import.c',
  'holdfastctl/transfer/import_manifest.c',
  'holdfastctl/transfer/import_verify.c',
  'holdfastctl/users/ctl_account_commands.c',
  'holdfastctl/users/ctl_helpdesk.c',
  'holdfastctl/users/ctl_sieve.c',
  'holdfastctl/users/ctl_sieve_trial.c',
  'holdfastctl/users/ctl_undo.c',
  'holdfastctl/users/ctl_users.c',
  'holdfastctl/users/ctl_vacation.c',
  'holdfastctl/users/ctl_vault.c',
)

holdfastd = executable(
  'holdfastd',
  holdfastd_sources,
  include_directories: includes,
  link_with: holdfast,
  dependencies: dependencies,
  install: true,
  install_dir: get_option('sbindir'),
)

executable(
  'holdfastctl',
  holdfastctl_sources,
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
    link_with: [testing, holdfast],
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
    link_with: [testing, holdfast],
    dependencies: dependencies + [cmocka],
  )
endforeach

# Without libFuzzer, a target only replays its seeds. `./test quick` leaves these out.
fs = import('fs')
replay = static_library('fuzz_replay', 'testing/fuzz_replay.c', build_by_default: false)
fuzz_programs = []
foreach name, file : fuzz_targets
  program = executable(
    'fuzz_' + name,
    file,
    include_directories: includes,
    link_with: [testing, holdfast] + (get_option('fuzz') ? [] : [replay]),
    dependencies: dependencies + [cmocka],
    link_args: get_option('fuzz') ? ['-fsanitize=fuzzer'] : [],
    build_by_default: get_option('fuzz'),
  )
  fuzz_programs += program
  seeds = meson.project_source_root() / 'tests/corpora/fuzz' / name
  if not get_option('fuzz')
    test('seeds_' + name, program, args: fs.is_dir(seeds) ? [seeds] : [], suite: 'seeds', timeout: 900)
  endif
endforeach
alias_target('fuzz-targets', fuzz_programs)
