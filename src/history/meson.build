sources += files(
    'alert_counts.c',
    'blocks.c',
    'history.c',
    'legacy_records.c',
    'locator.c',
    'message_texts.c',
    'point_rate.c',
    'record_pages.c',
    'responses.c',
)
