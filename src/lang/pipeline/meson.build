sources += files(
    'bind.c',
    'dot.c',
    'graph.c',
    'host.c',
    'json.c',
    'property.c',
)
