sources += files(
    'client.c',
    'response.c',
)
