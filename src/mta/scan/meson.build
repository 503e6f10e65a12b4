sources += files(
  'draft.c',
  'learn.c',
  'milter.c',
  'milter_replay.c',
  'probe.c',
  'rspamd.c',
  'rspamd_result.c',
  'scan.c',
  'settings.c',
)
fuzz_targets += {'rspamd_result': files('rspamd_fuzz.c')}
