sources += files(
  'checkpoint.c',
  'folder.c',
  'last_backup.c',
  'manifest.c',
  'restore.c',
  'take.c',
  'verify.c',
)

unit_tests += {
  'backup': files('backup_test.c'),
}

fuzz_targets += {
  'manifest': files('manifest_fuzz.c'),
}
