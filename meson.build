project(
  'holdfast',
  'c',
  version: '0.10.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: [
    # gnu2x is C23. Debian 12's Meson and compilers do not know the name gnu23.
    'c_std=gnu2x',
    'warning_level=2',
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

libraries = [
  'threads',
  'libcrypto',
  'libssl',
  'libevent',
  'libevent_openssl',
  'rocksdb',
  'sqlite3',
  'libxxhash',
  'liblz4',
  'zlib',
  'libzstd',
  'liblzma',
  'jansson',
  'yaml-0.1',
  'libgsasl',
  'cjose',
  'libargon2',
  'libsodium',
  'libcrypt',
  'icu-uc',
  'icu-i18n',
  'libical',
  'ldap',
  'libidn2',
  'lua5.4',
  'libmicrohttpd',
  'libcurl',
  'libpq',
  'librabbitmq',
  'smartcols',
  'libunbound',
  'libpcre2-8',
  'hiredis',
  'libqrencode',
  'libarchive',
  'expat',
  'libseccomp',
]
# These have no pkg-config file in Debian 12.
headers_of_libraries = {
  'bz2': 'bzlib.h',
  'resolv': 'resolv.h',
  'wslay': 'wslay/wslay.h',
  'zxcvbn': 'zxcvbn.h',
}

# One error names everything that is missing.
cmocka = dependency('cmocka', required: false)
missing = cmocka.found() ? [] : ['cmocka']
dependencies = []
foreach name : libraries + headers_of_libraries.keys()
  if name in headers_of_libraries
    found = cc.find_library(name, has_headers: headers_of_libraries[name], required: false)
  elif name == 'lua5.4'
    found = dependency(name, 'lua-5.4', 'lua', version: ['>=5.4', '<5.5'], required: false)
  else
    found = dependency(name, required: false)
  endif
  dependencies += found
  missing += found.found() ? [] : [name]
endforeach
if missing.length() > 0
  error('Install the development files of these libraries: ' + ', '.join(missing))
endif

includes = include_directories('src')

# The programs that the Python tests run, besides the two that are installed.
test_programs = []
subdir('src')
subdir('tests/simulation')
subdir('tests/admin/interrupted')
subdir('tests/front/failed_check')
subdir('tests/storage/damage')
subdir('tests/engines')
alias_target('test-programs', test_programs)
subdir('bench')
subdir('docs/man')
subdir('etc')
