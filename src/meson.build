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
  'base/config',
  'node',
  'format',
  'format/sieve',
  'net',
  'net/session',
  'wire/cql',
  'wire/dns',
  'wire/tls',
  'wire/http',
  'wire/imap',
  'wire/ldap',
  'wire/milter',
  'wire/postgresql',
  'wire/s3',
  'wire/smtp',
  'wire/remote',
  'storage/schema',
  'storage/engine',
  'storage/engine/rocksdb',
  'storage/engine/cassandra',
  'storage/engine/postgresql',
  'storage/blob',
  'storage/copies',
  'storage/bucket',
  'storage/bus',
  'storage/bus/postgresql',
  'storage/bus/rabbitmq',
  'storage/consistency',
  'storage/checkpoint',
  'storage/cluster',
  'storage/commit',
  'storage/follow',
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
  'mail/texts',
  'search/index',
  'search/index/fts5',
  'search/index/opensearch',
  'search/indexer',
  'search/query',
  'users/activity',
  'users/directory',
  'users/auth',
  'users/access',
  'users/scripts',
  'users/identity',
  'events/consumer',
  'events/extension',
  'mta/envelope',
  'mta/mailauth',
  'mta/transport',
  'mta/limits',
  'mta/queue',
  'mta/repository',
  'mta/scan',
  'mta/smime',
  'mta/rules',
  'mta/tracking',
  'mta/local',
  'mta/intake',
  'mta/dispatch',
  'jobs/migrate',
  'jobs/backup',
  'jobs/copy',
  'jobs/lifecycle',
  'jobs/recall',
  'jobs/task',
  'front/imap',
  'front/smtp',
  'front/pop3',
  'front/managesieve',
  'front/http',
  'front/jmap',
  'front/jmap/http',
  'front/jmap/push',
  'admin',
  'admin/james',
  'programs/runtime',
  'programs/holdfastd',
  'programs/holdfastctl',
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

# Not in the library, where each commit would relink every test.
version_source = vcs_tag(
  command: [meson.project_source_root() / 'tools/source-commit'],
  input: 'programs/runtime/version.c.in',
  output: 'version.c',
)

holdfastd = executable(
  'holdfastd',
  holdfastd_sources,
  version_source,
  include_directories: includes,
  link_with: holdfast,
  dependencies: dependencies,
  install: true,
  install_dir: get_option('sbindir'),
)

executable(
  'holdfastctl',
  holdfastctl_sources,
  version_source,
  include_directories: includes,
  link_with: holdfast,
  dependencies: dependencies,
  install: true,
)

case_filter = static_library(
  'case_filter',
  'testing/case_filter.c',
  include_directories: includes,
  dependencies: cmocka,
  build_by_default: false,
)
concurrent_programs = []
foreach name, file : unit_tests
  program = executable(
    'test_' + name,
    file,
    include_directories: includes,
    link_with: [testing, holdfast],
    link_whole: case_filter,
    dependencies: dependencies + [cmocka],
  )
  test(
    name,
    program,
    suite: ['unit'] + (name in concurrent_tests ? ['concurrent'] : []) + (name == 'confined' ? ['seccomp'] : []),
    protocol: 'exitcode',
    timeout: 900,
  )
  if name in concurrent_tests
    concurrent_programs += program
  endif
endforeach
alias_target('concurrent-tests', concurrent_programs)

foreach name, file : engine_tests
  test_programs += executable(
    'test_' + name,
    file,
    include_directories: includes,
    link_with: [testing, holdfast],
    dependencies: dependencies + [cmocka],
  )
endforeach

# Without libFuzzer, a target replays its seeds and tries mutations of them. `./test quick` leaves these out.
replay = static_library(
  'fuzz_replay',
  ['testing/fuzz_mutate.c', 'testing/fuzz_replay.c'],
  include_directories: includes,
  build_by_default: false,
)
# Each target gets 20,000 mutations. These get fewer, so that none takes more than a few seconds.
fuzz_mutations = {
  'compression': 1000,
  'imap_session': 1000,
  'james_convert': 2000,
  'jmap_email': 5000,
  'jmap_request': 5000,
  'managesieve_session': 500,
  'pop3_session': 500,
  'search_words': 5000,
  'sieve_run': 10000,
  'smime': 5000,
  'smtp_session': 1000,
}
# One input may take 8 MiB plus 64 times its size. These have a limit of their own.
fuzz_base_mib = {
  # The store is on the heap, and each COPY can double a folder, up to the users' quota.
  'imap_session': 64,
  # Jumps multiply the rules, up to the converter's limit of 16 MiB of text.
  'james_convert': 96,
  'seal': 96,
  # A valid file's header may ask for a window of up to 256 MiB, however short the mail is.
  'unpack': 264,
}
fuzz_programs = []
foreach name, file : fuzz_targets
  program = executable(
    'fuzz_' + name,
    [file, 'testing/fuzz_memory.c'],
    c_args: ['-DFUZZ_BASE_MIB=@0@'.format(fuzz_base_mib.get(name, 8)), '-DFUZZ_MULTIPLE=64'],
    include_directories: includes,
    link_with: (get_option('fuzz') ? [] : [replay]) + [testing, holdfast],
    dependencies: dependencies + [cmocka],
    link_args: ['-Wl,--wrap=LLVMFuzzerTestOneInput'] + (get_option('fuzz') ? ['-fsanitize=fuzzer'] : []),
    build_by_default: get_option('fuzz'),
  )
  fuzz_programs += program
  seeds = meson.project_source_root() / 'tests/corpora/fuzz' / name
  if not get_option('fuzz')
    mutations = fuzz_mutations.get(name, 20000).to_string()
    test('seeds_' + name, program, args: [seeds, mutations], suite: 'seeds', timeout: 900)
  endif
endforeach
alias_target('fuzz-targets', fuzz_programs)
