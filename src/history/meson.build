sources += files(
    'alert_counts.c',
    'chapters.c',
    'history.c',
    'locator.c',
    'message_texts.c',
    'point_rate.c',
    'record_pages.c',
    'single_records.c',
)
