sources += files(
    'console.c',
    'console_past.c',
    'console_sent.c',
    'curve.c',
    'history.c',
    'history_single.c',
    'locator.c',
    'record_pages.c',
)
