sources += files(
    'batch.c',
    'progress.c',
    'prometheus_pages.c',
    'query.c',
    'schedule.c',
    'source.c',
    'store.c',
)
