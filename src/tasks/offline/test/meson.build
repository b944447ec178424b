sources += files(
    'data.c',
    'diff.c',
    'run.c',
    'spec.c',
    'trial.c',
    'update.c',
)
