# Alerts on the server itself, for a Prometheus that scrapes its /metrics.
groups:
- name: kapacitor
  rules:
  - alert: KapacitorDown
    expr: up{job="kapacitor"} == 0
    for: 1m
    annotations: {summary: 'Kapacitor at {{ $labels.instance }} does not answer.'}
  - alert: KapacitorProblem
    expr: max by (problem, severity) (kapacitor_problems_open{severity="critical"}) > 0
    for: 5m
    annotations: {summary: 'Kapacitor reports {{ $labels.problem }}: kapacitor status.'}
  - alert: KapacitorPageUnanswered
    expr: max(kapacitor_pages_oldest_unanswered_seconds) > 3600
    annotations: {summary: 'Nobody has acknowledged a page for {{ $value | humanizeDuration }}.'}
  - alert: KapacitorHandlerFails
    expr: max by (topic, handler) (kapacitor_handlers_failing_seconds) > 300
    annotations: {summary: 'Each attempt of {{ $labels.handler }} of topic {{ $labels.topic }} fails: kapacitor status.'}
  - alert: KapacitorCannotWrite
    expr: kapacitor_disk_failing > 0
    annotations: {summary: 'Nothing can be written to the data_dir of {{ $labels.instance }}: a restart would lose alerts.'}
  - alert: KapacitorAlertsGivenUp
    expr: increase(kapacitor_handlers_given_up_total[10m]) > 0
    annotations: {summary: 'Alerts of topic {{ $labels.topic }} did not reach {{ $labels.handler }}: kapacitor dead-letter list.'}
  - alert: KapacitorEndpointUnreachable
    expr: kapacitor_handlers_circuit_open > 0
    for: 5m
    annotations: {summary: '{{ $labels.handler }} of topic {{ $labels.topic }} takes no alerts; they wait.'}
  - alert: KapacitorMemberAway
    expr: kapacitor_cluster_members - kapacitor_cluster_members_alive > 0
    for: 1m
    annotations: {summary: '{{ $value }} members of the cluster do not answer {{ $labels.instance }}: kapacitor status.'}
  - alert: KapacitorMemberBehind
    expr: kapacitor_cluster_members_behind > 0
    for: 5m
    annotations: {summary: 'A member lacks changes of definitions: kapacitor status.'}
  - alert: KapacitorTaskErrors
    # The series of a node begins with its first error, which increase() does not see.
    expr: >-
      sum by (task, node) (increase(kapacitor_nodes_errors_total[10m]) > 0
      or kapacitor_nodes_errors_total unless kapacitor_nodes_errors_total offset 10m)
    annotations: {summary: 'Node {{ $labels.node }} of task {{ $labels.task }} has errors: kapacitor task logs {{ $labels.task }}.'}
  - alert: KapacitorDiskFull
    expr: kapacitor_disk_free_bytes / kapacitor_disk_bytes < 0.05 or kapacitor_cluster_definitions_unstored > 0
    for: 1m
    annotations: {summary: 'The disk with the data folder of {{ $labels.instance }} is full or nearly full.'}
  - alert: KapacitorInfluxDBPointsWait
    expr: kapacitor_influxdb_queue_oldest_seconds > 300
    annotations: {summary: 'Points for {{ $labels.database }} wait for InfluxDB at {{ $labels.instance }}: kapacitor help queue.'}
  - alert: KapacitorInfluxDBPointsLost
    expr: increase(kapacitor_influxdb_points_refused_total[10m]) + increase(kapacitor_influxdb_points_dropped_total[10m]) > 0
    annotations: {summary: 'InfluxDB refused points of {{ $labels.instance }}, or they were dropped: kapacitor queue list.'}
