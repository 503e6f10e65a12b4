sources += files('texts.c')

unit_tests += {'site_texts': files('texts_test.c')}

fuzz_targets += {'site_texts': files('texts_fuzz.c')}
