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
    'streams.c',
    'writes.c',
)
