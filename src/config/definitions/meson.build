sources += files(
    'answers.c',
    'definitions.c',
    'handlers.c',
    'memory.c',
    'overrides.c',
    'sessions.c',
    'silences.c',
    'users.c',
)
