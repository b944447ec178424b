sources += files(
    'flags.c',
    'format.c',
    'format_backtest.c',
    'format_cluster.c',
    'format_queues.c',
    'http.c',
    'member.c',
    'program.c',
    'table.c',
)
