sources += files(
    'check.c',
    'expr.c',
    'lex.c',
    'parse.c',
    'parser.c',
    'print.c',
    'query.c',
    'select.c',
)
