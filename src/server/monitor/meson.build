sources += files(
    'heartbeat.c',
    'heartbeat_data.c',
    'task_alerts.c',
)
