sources += files(
    'once.c',
    'standby.c',
)
