sources += files('read.c', 'remove.c', 'store.c', 'undeliverable.c')
unit_tests += {'repository': files('repository_test.c')}
