sources += files(
    'fields.c',
    'fill.c',
    'kept.c',
    'pack.c',
    'points.c',
    'reader.c',
    'sources.c',
)
