sources += files(
  'audience.c',
  'delivery.c',
  'event_source.c',
  'methods.c',
  'notify.c',
  'pusher.c',
  'service.c',
  'states.c',
  'stream.c',
  'subscriptions.c',
  'vapid.c',
  'webpush.c',
  'websocket.c',
)

unit_tests += {
  'webpush': files('webpush_test.c'),
}
