sources += files('read.c', 'remove.c', 'store.c')
unit_tests += {'repository': files('repository_test.c')}
