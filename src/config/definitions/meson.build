sources += files(
    'answers.c',
    'definitions.c',
    'files.c',
    'handlers.c',
    'inhibitions.c',
    'memory.c',
    'overrides.c',
    'sessions.c',
    'silences.c',
    'tokens.c',
    'users.c',
)
