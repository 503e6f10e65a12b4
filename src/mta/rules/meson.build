sources += files(
  'actions.c',
  'actions_edit.c',
  'conditions_content.c',
  'conditions_dns.c',
  'conditions_envelope.c',
  'conditions_lists.c',
  'conditions_logic.c',
  'conditions_rate.c',
  'conditions_result.c',
  'decide.c',
  'edit.c',
  'edit_parts.c',
  'file_names.c',
  'footer.c',
  'greylist.c',
  'limiter.c',
  'links.c',
  'lists.c',
  'login.c',
  'lua.c',
  'marks.c',
  'notify.c',
  'parse.c',
  'patterns.c',
  'redis.c',
  'rules.c',
  'settings.c',
  'strip.c',
  'values.c',
  'variables.c',
)

unit_tests += {
  'rules_edit': files('edit_test.c'),
  'rules_lists': files('lists_test.c'),
  'rules_parse': files('parse_test.c'),
}

fuzz_targets += {
  'rules_edit': files('edit_fuzz.c'),
  'rules_parse': files('parse_fuzz.c'),
}
