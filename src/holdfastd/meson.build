holdfastd_sources += files(
  'advice.c',
  'main.c',
  'notify.c',
  'server.c',
  'storage_health.c',
  'storage_work.c',
)
