sources += files(
    'address.c',
    'collectd.c',
    'graphite.c',
    'intake.c',
    'opentsdb.c',
    'reading.c',
    'subscriptions.c',
    'tcp.c',
    'udp.c',
)
