sources += files(
    'brpl.c',
    'meta.c',
    'record.c',
    'replay.c',
    'run.c',
    'sources.c',
    'srpl.c',
    'zip.c',
)
