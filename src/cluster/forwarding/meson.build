sources += files(
    'forwarding.c',
    'forwarding_members.c',
    'forwarding_routes.c',
    'once.c',
    'once_results.c',
    'proxy.c',
    'standby.c',
)
