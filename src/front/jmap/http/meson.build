sources += files(
  'calendar_login.c',
  'fields.c',
  'login.c',
  'origin.c',
  'response.c',
  'routes.c',
  'server.c',
  'settings.c',
  'slots.c',
  'streams.c',
  'ticket.c',
  'transfer.c',
)

fuzz_targets += {
  'jmap_http_fields': files('fields_fuzz.c'),
}
