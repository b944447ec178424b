sources += files(
    'bookmarks.c',
    'entries.c',
    'feed.c',
    'files.c',
    'log.c',
    'old_journal.c',
    'own_series.c',
    'reader.c',
    'schema.c',
    'survey.c',
)
