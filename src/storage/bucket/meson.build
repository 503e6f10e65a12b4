sources += files(
  'blob_owner.c',
  'blob_s3.c',
  'blob_s3_settings.c',
)

engine_tests += {
  'blob_s3': files('blob_s3_gateway_test.c'),
}
