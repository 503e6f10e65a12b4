sources += files(
  'extension.c',
  'listener.c',
  'message.c',
  'sandbox.c',
  'services.c',
  'stored.c',
  'values.c',
)
