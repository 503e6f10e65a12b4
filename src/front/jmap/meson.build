sources += files('capabilities.c')

subdir('blob')
subdir('core')
subdir('james')
subdir('mail')
subdir('message')
subdir('settings')
subdir('submission')
