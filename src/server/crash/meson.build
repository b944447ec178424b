sources += files(
    'crashes.c',
    'files.c',
    'kills.c',
    'list.c',
    'routes.c',
    'signals.c',
    'symbols.c',
    'watchdog.c',
)
