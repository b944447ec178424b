sources += files(
    'bolt.c',
    'gob.c',
    'import.c',
    'old_records.c',
    'shadow.c',
)
