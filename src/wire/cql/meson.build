sources += files(
  'cql_agreement.c',
  'cql_attempt.c',
  'cql_avoid.c',
  'cql_call.c',
  'cql_cluster.c',
  'cql_connection.c',
  'cql_control.c',
  'cql_error.c',
  'cql_execute.c',
  'cql_frame.c',
  'cql_identity.c',
  'cql_input.c',
  'cql_learn.c',
  'cql_message.c',
  'cql_murmur3.c',
  'cql_node.c',
  'cql_output.c',
  'cql_pool.c',
  'cql_prepared.c',
  'cql_result.c',
  'cql_ring.c',
  'cql_segment.c',
  'cql_start.c',
  'cql_tls.c',
  'cql_value.c',
  'cql_warnings.c',
  'cql_wire.c',
)

unit_tests += {
  'cql_client': files('cql_client_test.c'),
  'cql_codec': files('cql_codec_test.c'),
  'cql_ring': files('cql_ring_test.c'),
}
concurrent_tests += ['cql_client']

fuzz_targets += {
  'cql_frame': files('cql_frame_fuzz.c'),
  'cql_result': files('cql_result_fuzz.c'),
  'cql_segment': files('cql_segment_fuzz.c'),
}
