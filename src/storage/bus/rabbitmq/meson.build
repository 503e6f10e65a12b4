sources += files(
  'exchange.c',
  'rabbitmq.c',
  'rabbitmq_connect.c',
  'rabbitmq_identity.c',
  'rabbitmq_receive.c',
  'rabbitmq_send.c',
  'rabbitmq_settings.c',
  'rabbitmq_thread.c',
)

engine_tests += {
  'bus_rabbitmq': files('rabbitmq_broker_test.c'),
}
