sources += files(
    'alerts.c',
    'alerts_api.c',
    'alerts_backpressure.c',
    'alerts_changes.c',
    'alerts_inbox.c',
    'alerts_links.c',
    'alerts_remote_handlers.c',
    'alerts_replog.c',
    'alerts_table.c',
    'alerts_upgrade.c',
    'backlog.c',
    'dead_letters.c',
)
