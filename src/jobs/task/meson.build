sources += files(
  'accept_loss_kind.c',
  'backup_kind.c',
  'backup_watch.c',
  'damage.c',
  'erase_kind.c',
  'expire_kind.c',
  'import_kind.c',
  'index_kinds.c',
  'kinds.c',
  'list.c',
  'move_content_kind.c',
  'move_kind.c',
  'phases.c',
  'reconcile_kind.c',
  'restore_account_kind.c',
  'vault_kinds.c',
  'runner.c',
  'schedule.c',
  'scrub.c',
  'scrub_parts.c',
  'sharing.c',
  'sieve_kind.c',
  'subject.c',
  'undo_kind.c',
  'upgrade_kind.c',
)

unit_tests += {
  'move_content': files('move_content_test.c'),
  'scrub': files('scrub_test.c'),
  'task': files('task_test.c'),
}
concurrent_tests += ['task']
