sources += files(
  'acl.c',
  'append.c',
  'change_flags.c',
  'changes.c',
  'content.c',
  'copy.c',
  'copy_across.c',
  'expunge.c',
  'expunged.c',
  'folder.c',
  'follow.c',
  'held_content.c',
  'intents.c',
  'keywords.c',
  'lifecycle.c',
  'message_rows.c',
  'messages.c',
  'metadata.c',
  'named.c',
  'planning.c',
  'quota.c',
  'read_repair.c',
  'sharers.c',
  'snapshots.c',
  'store.c',
  'subscriptions.c',
  'summary.c',
  'transaction.c',
  'uidvalidity.c',
  'work.c',
)

unit_tests += {
  'mailbox': files('mailbox_test.c'),
  'mailbox_acl': files('acl_test.c'),
  'mailbox_background': files('background_test.c'),
  'mailbox_batch': files('batch_test.c'),
  'mailbox_inline': files('inline_test.c'),
  'mailbox_metadata': files('metadata_test.c'),
  'mailbox_shared': files('shared_test.c'),
  'mailbox_transaction': files('transaction_test.c'),
  'mailbox_uncertain': files('uncertain_test.c'),
}
concurrent_tests += ['mailbox']

fuzz_targets += {
  'stored': files('stored_fuzz.c'),
}
