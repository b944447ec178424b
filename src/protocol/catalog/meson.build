sources += files(
    'catalog.c',
    'catalog_return.c',
    'catalog_sync.c',
    'hlc.c',
    'outline.c',
)
