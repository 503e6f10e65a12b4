sources += files(
  'blob_by_size.c',
  'blob_cache.c',
  'blob_defaults.c',
  'blob_engine.c',
  'blob_fallback.c',
  'blob_file.c',
  'blob_inline.c',
  'blob_sealed.c',
  'blob_verified.c',
  'row_checksum.c',
  'seal.c',
)

unit_tests += {
  'blob': files('blob_test.c'),
  'blob_cache': files('blob_cache_test.c'),
  'blob_checksums': files('checksums_test.c'),
  'blob_fallback': files('blob_fallback_test.c'),
  'blob_inline': files('blob_inline_test.c'),
  'blob_seal': files('seal_test.c'),
  'blob_verified': files('blob_verified_test.c'),
}
concurrent_tests += ['blob_cache']

fuzz_targets += {
  'blob_file': files('blob_file_fuzz.c'),
  'seal': files('seal_fuzz.c'),
}
