sources += files(
  'admin.c',
  'admin_accounts.c',
  'admin_aliases.c',
  'admin_caller.c',
  'admin_checkpoints.c',
  'admin_consistency.c',
  'admin_consumers.c',
  'admin_fields.c',
  'admin_guard.c',
  'admin_history.c',
  'admin_imports.c',
  'admin_index.c',
  'admin_maintenance.c',
  'admin_messages.c',
  'admin_openapi.c',
  'admin_overview.c',
  'admin_page.c',
  'admin_request.c',
  'admin_routes.c',
  'admin_sessions.c',
  'admin_status.c',
  'admin_tasks.c',
  'admin_token.c',
  'admin_tokens.c',
  'admin_trace.c',
  'admin_user_records.c',
  'admin_vault.c',
  'admin_work.c',
)

page_files = files(
  'page/index.html',
  'page/app.css',
  'page/accounts.js',
  'page/api.js',
  'page/app.js',
  'page/dom.js',
  'page/icon.svg',
  'page/overview.js',
  'page/plots.js',
  'page/tasks.js',
)
sources += custom_target(
  'admin_page_files.c',
  output: 'admin_page_files.c',
  input: page_files,
  command: [find_program('../../../tools/embed'), '@OUTPUT@', '@INPUT@'],
)

unit_tests += {
  'admin': files('admin_test.c'),
}
