sources += files(
    'check.c',
    'condition.c',
    'expr.c',
    'lex.c',
    'parse.c',
    'parser.c',
    'print.c',
    'query.c',
    'select.c',
)
