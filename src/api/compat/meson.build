sources += files(
    'alertmanager/alertmanager.c',
    'alertmanager/alertmanager_alerts.c',
    'alertmanager/alertmanager_posted.c',
    'alertmanager/alertmanager_silence_edit.c',
    'alertmanager/alertmanager_silences.c',
    'alertmanager/alertmanager_status.c',
    'influxdb/influxdb.c',
    'influxdb/query.c',
    'influxdb/write_influxdb.c',
    'prometheus/prometheus.c',
    'prometheus/prometheus_rules.c',
    'prometheus/write_prometheus.c',
)
