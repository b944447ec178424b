sources += files(
    'handlers.c',
    'match.c',
    'people.c',
    'tasks.c',
    'topics.c',
    'validation.c',
)
