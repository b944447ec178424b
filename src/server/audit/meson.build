sources += files(
    'audit.c',
    'caller.c',
    'difference.c',
    'routes.c',
)
