sources += files(
    'claims.c',
    'forward.c',
    'forwarder.c',
    'forwarder_step.c',
)
