sources += files(
    'cells.c',
    'destinations.c',
    'fields.c',
    'handlers.c',
    'inhibitions.c',
    'match.c',
    'people.c',
    'tasks.c',
    'topics.c',
    'unused.c',
    'validation.c',
)
