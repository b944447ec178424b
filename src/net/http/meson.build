sources += files(
    'client.c',
)
