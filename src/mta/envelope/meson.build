sources += files(
  'memory_budget.c',
  'ownership.c',
  'safeguards.c',
  'sender_check.c',
  'smtp_config.c',
  'smtp_envelope.c',
  'smtp_parameters.c',
  'smtp_path.c',
)
