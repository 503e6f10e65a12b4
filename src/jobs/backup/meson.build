sources += files(
  'directory.c',
  'indexer.c',
  'losses.c',
  'mount_call.c',
  'pack.c',
  'part.c',
  'prune.c',
  'record.c',
  'restore.c',
  'restore_account.c',
  'restore_content.c',
  'restore_target.c',
  'restore_tenant.c',
  'runs.c',
  'saved_account.c',
  'scrub.c',
  'settings.c',
  'shared_content.c',
  'staging.c',
  'store.c',
  'survey.c',
  'tables.c',
  'take.c',
  'unused_store.c',
)

unit_tests += {
  'backup_tables': files('tables_test.c'),
}

fuzz_targets += {
  'backup_record': files('record_fuzz.c'),
}
