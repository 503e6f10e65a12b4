sources += files(
  'accounts.c',
  'apply.c',
  'gaps.c',
  'group.c',
  'head.c',
  'log.c',
  'plan.c',
  'read.c',
  'resolve.c',
  'spread.c',
  'trim.c',
  'unread.c',
)
