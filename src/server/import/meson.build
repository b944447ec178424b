sources += files(
    'bolt.c',
    'gob.c',
    'old_records.c',
    'shadow.c',
    'takeover.c',
)
