sources += files(
    'alertmanager.c',
    'alertmanager_alerts.c',
    'alertmanager_posted.c',
    'alertmanager_silence_edit.c',
    'alertmanager_silences.c',
    'alertmanager_status.c',
    'influxdb.c',
    'prometheus.c',
    'prometheus_rules.c',
    'query.c',
    'write_influxdb.c',
    'write_prometheus.c',
)
