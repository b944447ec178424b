sources += files(
    'heartbeat.c',
    'heartbeat_data.c',
    'monitor.c',
)
