sources += files(
  'acl.c',
  'append.c',
  'audit.c',
  'change_flags.c',
  'chunk.c',
  'copy.c',
  'copy_across.c',
  'expunge.c',
  'expunged.c',
  'flags.c',
  'follow.c',
  'folder.c',
  'heal.c',
  'in_use.c',
  'log_entry.c',
  'map.c',
  'message_rows.c',
  'messages.c',
  'metadata.c',
  'named.c',
  'places.c',
  'planning.c',
  'projections.c',
  'reclaim.c',
  'sharers.c',
  'snapshot.c',
  'snapshots.c',
  'solve.c',
  'solve_mailbox.c',
  'solve_vault.c',
  'store.c',
  'summaries.c',
  'uid_set.c',
  'vault.c',
  'watch.c',
)

mail_world = files('mail_world.c')

unit_tests += {
  'mailbox_acl': [files('acl_test.c'), mail_world],
  'mailbox': [files('mailbox_test.c'), mail_world],
  'mailbox_batch': [files('batch_test.c'), mail_world],
  'mailbox_metadata': [files('metadata_test.c'), mail_world],
  'mailbox_inline': [files('inline_test.c'), mail_world, rocksdb_scratch],
  'mailbox_pieces': files('pieces_test.c'),
  'mailbox_shared': [files('shared_test.c'), mail_world, rocksdb_scratch],
  'mailbox_solve': [files('solve_test.c'), mail_world],
  'mailbox_uncertain': [files('uncertain_test.c'), mail_world],
  'mailbox_vault': [files('vault_test.c'), mail_world],
}
concurrent_tests += ['mailbox', 'mailbox_pieces']

fuzz_targets += {
  'stored': files('stored_fuzz.c'),
}
