sources += files(
    'data.c',
    'diff.c',
    'run.c',
    'spec.c',
    'task_test.c',
    'update.c',
)
