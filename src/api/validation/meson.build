sources += files(
    'handlers.c',
    'inhibitions.c',
    'match.c',
    'people.c',
    'tasks.c',
    'topics.c',
    'validation.c',
)
