sources += files(
  'accounts.c',
  'apply.c',
  'head_copy.c',
  'expire.c',
  'finish.c',
  'gaps.c',
  'gone_back.c',
  'group.c',
  'head.c',
  'homes.c',
  'locate.c',
  'log.c',
  'log_index.c',
  'pins.c',
  'plan.c',
  'poll.c',
  'read.c',
  'resolve.c',
  'replicate.c',
  'sweep.c',
  'trim.c',
  'unreadable.c',
)

unit_tests += {
  'commit_sweep': files('sweep_test.c'),
}
