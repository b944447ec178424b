module_sources = files(
    'alerts.c',
    'alerts_api.c',
    'alerts_backpressure.c', 'alerts_board.c',
    'alerts_delivery.c', 'alerts_escalation.c',
    'alerts_links.c',
    'alerts_recall.c', 'alerts_removed.c', 'alerts_later.c',
    'dead_letters.c',
    'heartbeat.c',
    'posted_alerts.c',
    'task_alerts.c',
)
