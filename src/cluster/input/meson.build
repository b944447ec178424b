sources += files(
    'apply.c',
    'forwarded.c',
    'hashes.c',
    'known.c',
    'merge.c',
    'order.c',
    'recall.c',
    'requests.c',
    'responses.c',
    'selection.c',
    'streams.c',
    'writes.c',
)
