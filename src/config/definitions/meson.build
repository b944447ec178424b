sources += files(
    'answers.c',
    'definitions.c',
    'handlers.c',
    'overrides.c',
    'sessions.c',
    'silences.c',
    'users.c',
)
