sources += files('counter.c', 'limits.c')
