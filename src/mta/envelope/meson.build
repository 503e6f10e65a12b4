sources += files(
  'smtp_envelope.c',
  'smtp_parameters.c',
  'smtp_path.c',
)
