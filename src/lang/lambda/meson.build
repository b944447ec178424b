sources += files(
    'check.c',
    'expr.c',
    'functions.c',
    'functions_str.c',
    'lambda.c',
    'linear.cc',
    'operators.c',
    'regex.c',
    'regex_scan.c',
    'rows.c',
    'specialise.c',
    'types.c',
)
