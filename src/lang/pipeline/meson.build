sources += files(
    'bind.c',
    'dot.c',
    'graph.c',
    'json.c',
    'property.c',
)
