sources += files(
    'address.c',
    'arrival.c',
    'collectd.c',
    'graphite.c',
    'intake.c',
    'opentsdb.c',
    'reading.c',
    'tcp.c',
    'udp.c',
    'subscriptions/own_host.c',
    'subscriptions/subscriptions.c',
)
