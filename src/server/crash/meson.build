sources += files(
    'crashes.c',
    'files.c',
    'list.c',
    'routes.c',
    'signals.c',
    'watchdog.c',
)
