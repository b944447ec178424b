sources += files(
    'catalog.c',
    'catalog_sync.c',
    'hlc.c',
    'outline.c',
)
