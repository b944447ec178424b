sources += files(
    'once.c',
    'once_results.c',
    'standby.c',
)
