sources += files(
    'audit.c',
    'caller.c',
    'difference.c',
    'hide.c',
    'routes.c',
)
