sources += files(
    'backfill.c',
    'condition.c',
    'hour_cache.c',
    'log_source.c',
    'pack.c',
    'points.c',
    'reader.c',
    'schema.c',
    'select.c',
    'sources.c',
)
