sources += files(
    'ask.c',
    'batch.c',
    'done.c',
    'schedule.c',
    'source.c',
    'store.c',
)
