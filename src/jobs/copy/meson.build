sources += files('source.c', 'target.c')
