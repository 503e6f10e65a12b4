sources += files(
  'filters.c',
  'memory.c',
  'out_of_office.c',
  'quota.c',
  'review.c',
  'run.c',
  'script_edits.c',
  'script_set.c',
  'script_targets.c',
  'settings.c',
  'site_scripts.c',
  'steps.c',
)

fuzz_targets += {
  'script_set': files('script_set_fuzz.c'),
}
