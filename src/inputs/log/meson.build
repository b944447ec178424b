sources += files(
    'entries.c',
    'feed.c',
    'files.c',
    'log.c',
    'old_journal.c',
    'own_series.c',
    'reader.c',
    'schema.c',
)
