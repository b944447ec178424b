sources += files(
    'batch.c',
    'source.c',
)
