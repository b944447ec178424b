sources += files(
    'batch.c',
    'outages.c',
    'progress.c',
    'prometheus_pages.c',
    'query.c',
    'schedule.c',
    'source.c',
    'store.c',
)
