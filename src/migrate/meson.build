sources += files(
  'compare.c',
  'courier_keywords.c',
  'details.c',
  'dovecot_uidlist.c',
  'files.c',
  'flag_list.c',
  'folder_names.c',
  'give.c',
  'gmail_labels.c',
  'importing.c',
  'maildir_keywords.c',
  'maildir_read.c',
  'maildir_write.c',
  'mbox_file.c',
  'mbox_flags.c',
  'mbox_read.c',
  'message_change.c',
  'names.c',
  'nul_bytes.c',
  'pop3_uidls.c',
  'records.c',
  'request.c',
  'source.c',
  'sync.c',
  'take.c',
  'unpack.c',
)

unit_tests += {
  'import': files('import_test.c'),
  'mail_files': files('mail_files_test.c'),
}

fuzz_targets += {
  'mail_files': files('mail_files_fuzz.c'),
  'unpack': files('unpack_fuzz.c'),
}
