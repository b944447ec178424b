sources += files(
    'shared_calls.c',
    'standby.c',
)
