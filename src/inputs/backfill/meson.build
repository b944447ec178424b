sources += files(
    'condition.c',
    'fill.c',
    'kept.c',
    'logged.c',
    'pack.c',
    'points.c',
    'reader.c',
    'schema.c',
    'select.c',
    'sources.c',
)
