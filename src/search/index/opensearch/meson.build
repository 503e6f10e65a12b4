sources += files(
  'answer.c',
  'bulk.c',
  'call.c',
  'opensearch.c',
  'probe.c',
  'query.c',
  'settings.c',
  'trigrams.c',
  'words.c',
  'write.c',
)

sources += custom_target(
  'opensearch_mapping.c',
  input: 'mapping.json',
  output: 'opensearch_mapping.c',
  command: [embed, 'opensearch_mapping', '@INPUT@', '@OUTPUT@'],
)

unit_tests += {
  'index_opensearch': files('opensearch_test.c'),
}

fuzz_targets += {
  'opensearch_answer': files('answer_fuzz.c'),
}

engine_tests += {
  'opensearch_contract': files('opensearch_contract_test.c'),
}
