project(
  'holdfast',
  'c',
  version: '0.5.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: [
    'c_std=gnu17',
    'warning_level=2',
    'werror=true',
    'buildtype=debugoptimized',
    'b_ndebug=false',
    'b_pie=true',
  ],
)

add_languages('cpp', native: false, required: true)

cc = meson.get_compiler('c')
add_project_arguments(
  cc.get_supported_arguments(
    '-Wshadow',
    '-Wstrict-prototypes',
    '-Wmissing-prototypes',
    '-Wpointer-arith',
    '-Wwrite-strings',
    '-Wformat=2',
    '-Wvla',
    '-Wundef',
    '-Wswitch-enum',
    '-Wimplicit-fallthrough',
    '-Wno-missing-field-initializers',
    '-Wno-unused-parameter',
    '-Wno-gnu-statement-expression',
    '-fstack-protector-strong',
    '-fno-omit-frame-pointer',
  ),
  '-D_GNU_SOURCE',
  '-DHOLDFAST_VERSION="' + meson.project_version() + '"',
  language: 'c',
)
is_test_build = get_option('buildtype') == 'debug' or get_option('b_sanitize') != 'none'
if is_test_build
  # These need the optimiser's data flow analysis, and a sanitizer's own branches confuse it.
  add_project_arguments(
    cc.get_supported_arguments(
      '-Wno-format-truncation',
      '-Wno-format-overflow',
      '-Wno-maybe-uninitialized',
      '-Wno-stringop-overflow',
    ),
    '-DHOLDFAST_PLANTED_BUGS',
    # By default UBSan prints a report and continues, which no test would notice.
    '-fno-sanitize-recover=all',
    language: 'c',
  )
endif
if not is_test_build
  add_project_arguments(
    # Ubuntu's compiler defines it as 3 by itself, and defining it again is an error.
    cc.get_define('_FORTIFY_SOURCE', args: '-O2') == '' ? ['-D_FORTIFY_SOURCE=2'] : [],
    # Test builds go without zeroed locals, which would hide a missing initialisation.
    cc.get_supported_arguments(
      '-fstack-clash-protection',
      '-fcf-protection=full',
      '-mbranch-protection=standard',
      '-ftrivial-auto-var-init=zero',
    ),
    language: 'c',
  )
endif
add_project_link_arguments('-Wl,-z,relro,-z,now', language: 'c')

dependencies = [
  dependency('threads'),
  dependency('libcrypto'),
  dependency('libssl'),
  dependency('libevent'),
  dependency('libevent_openssl'),
  dependency('rocksdb'),
  dependency('sqlite3'),
  dependency('libxxhash'),
  dependency('liblz4'),
  dependency('zlib'),
  dependency('libzstd'),
  dependency('liblzma'),
  # Debian 12 has no pkg-config file for it.
  cc.find_library('bz2', has_headers: 'bzlib.h'),
  dependency('jansson'),
  dependency('yaml-0.1'),
  dependency('libgsasl'),
  dependency('cjose'),
  dependency('libargon2'),
  dependency('libsodium'),
  dependency('libcrypt'),
  dependency('icu-uc'),
  dependency('icu-i18n'),
  dependency('libical'),
  dependency('ldap'),
  dependency('libidn2'),
  dependency('lua5.4'),
  dependency('libmicrohttpd'),
  # It has no pkg-config file.
  cc.find_library('wslay', has_headers: 'wslay/wslay.h'),
  dependency('libcurl'),
  dependency('libpq'),
  dependency('librabbitmq'),
  dependency('smartcols'),
  dependency('libunbound'),
  dependency('libpcre2-8'),
  dependency('hiredis'),
  dependency('libqrencode'),
  dependency('libarchive'),
  dependency('expat'),
  dependency('libseccomp'),
]
cmocka = dependency('cmocka')

includes = include_directories('src')

subdir('src')
subdir('tests/simulation')
subdir('tests/storage/damage')
subdir('tests/engines')
subdir('bench')
subdir('docs/man')
subdir('etc')
