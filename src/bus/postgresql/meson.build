sources += files('notify.c')
