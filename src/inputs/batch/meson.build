sources += files(
    'batch.c',
    'early_queries.c',
    'late_rows.c',
    'outages.c',
    'progress.c',
    'prometheus_pages.c',
    'query.c',
    'schedule.c',
    'source.c',
    'store.c',
)
