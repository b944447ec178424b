sources += files(
    'once.c',
    'once_results.c',
    'proxy.c',
    'standby.c',
)
