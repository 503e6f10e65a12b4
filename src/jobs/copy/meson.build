sources += files('procedure.c', 'retire.c', 'source.c', 'target.c')

unit_tests += {'retire': files('retire_test.c')}
