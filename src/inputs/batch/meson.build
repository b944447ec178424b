sources += files(
    'ask.c',
    'batch.c',
    'done.c',
    'prometheus_pages.c',
    'schedule.c',
    'source.c',
    'store.c',
)
