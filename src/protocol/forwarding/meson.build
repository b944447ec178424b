sources += files(
    'claims.c',
)
