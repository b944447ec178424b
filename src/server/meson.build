sources += files(
    'backtest.c',
    'backup.c',
    'daemon.c',
    'daemon_links.c',
    'daemon_signals.c',
    'daemon_stats.c',
    'disk.c',
    'inputs.c',
    'notify.c',
    'registry.c',
    'routes.c',
    'services.c',
    'stats.c',
    'udf.c',
)
subdir('audit')
subdir('import')
