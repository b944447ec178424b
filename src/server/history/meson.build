sources += files(
    'records.c',
)
