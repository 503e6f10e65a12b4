sources += files('brake.c', 'counter.c', 'limits.c', 'suspicion.c')
