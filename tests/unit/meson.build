# The folders are those of src. Each file FOLDER/test_NAME.c is one program, test_LAST_NAME, where LAST is the last part of
# FOLDER. The programs run in the project's folder.
unit_tests = {
    'alerts/handlers': [
        'answers',
        'internal',
        'links',
        'secrets',
        'services',
        'sinks',
    ],
    'alerts/incidents': [
        'incidents',
        'inventory',
    ],
    'alerts/notify': [
        'answer',
        'burst',
        'dispatch',
        'failing',
        'sent',
        'spec',
    ],
    'alerts/oncall': [
        'calendar',
        'feed',
        'recurrence',
        'roster',
        'schedule',
    ],
    'alerts/silences': [
        'silence',
        'time_window',
    ],
    'alerts/state': [
        'event',
        'list',
        'topics',
    ],
    'api/console': [
        'alert_list',
    ],
    'api/http': [
        'auth',
        'bodies',
        'connections',
        'guesses',
        'httpd',
        'jwt',
        'origin',
    ],
    'api/v1': [
        'api',
        'exposition',
        'openapi',
        'patch',
        'problems',
    ],
    'base': [
        'activity',
        'blocked',
        'collections',
        'cron',
        'diff',
        'duration',
        'files',
        'from_data',
        'gzip',
        'http',
        'json',
        'liveness',
        'lock',
        'log',
        'loop',
        'number',
        'size',
        'steady',
        'text',
        'timer',
        'tz',
        'url',
        'yaml',
    ],
    'base/data': [
        'data',
        'line',
        'packed',
        'remote_write',
    ],
    'client': [
        'flags',
        'format',
        'http',
    ],
    'cluster/alerts': [
        'heartbeat_data',
    ],
    'cluster/history': [
        'history',
        'past',
        'record_pages',
    ],
    'config': [
        'config',
        'toml',
    ],
    'config/definitions': [
        'answers',
        'overrides',
        'sessions',
        'silences',
        'users',
    ],
    'inputs/backfill': [
        'points',
        'reader',
    ],
    'inputs/batch': [
        'batch',
        'source',
    ],
    'inputs/log': [
        'log',
    ],
    'inputs/listeners': [
        'collectd',
        'graphite',
        'intake',
        'opentsdb',
        'udp',
    ],
    'inputs/scraping': [
        'prometheus',
    ],
    'lang/influxql': [
        'query',
    ],
    'lang/lambda': [
        'expr',
        'lambda',
        'regex',
        'rows',
    ],
    'lang/pipeline': [
        'bind',
        'graph',
    ],
    'lang/template': [
        'template',
    ],
    'lang/tick': [
        'editors',
        'eval',
        'excerpt',
        'format',
        'golden',
        'parse',
        'vars',
    ],
    'net/gossip': [
        'addr',
        'net',
        'swim',
        'wire',
    ],
    'net/influxdb': [
        'flux',
        'influxdb',
        'read_only',
        'result',
        'spool',
        'standby',
        'subscribe',
        'write_queue',
    ],
    'net/rpc': [
        'net',
    ],
    'protocol/catalog': [
        'catalog',
        'hlc',
    ],
    'protocol/delivery': [
        'record',
        'wire',
    ],
    'protocol/forwarding': [
        'claims',
        'forward',
        'forwarder',
    ],
    'protocol/members': [
        'consent',
        'join',
        'keyring',
        'member',
        'placement',
        'rendezvous',
    ],
    'server/audit': [
        'difference',
    ],
    'server/crash': [
        'list',
    ],
    'server/import': [
        'bolt',
    ],
    'storage': [
        'alert_db',
        'backup',
        'catalog_db',
        'damage',
        'db',
        'db_repair',
        'identity',
        'journal',
        'write_behind',
    ],
    'stream/engine': [
        'engine',
        'idle_cpus',
        'lanes',
        'moving',
        'received',
    ],
    'stream/nodes': [
        'absent',
        'alert',
        'allocations',
        'arrival',
        'autoscale',
        'barrier',
        'determinism',
        'diamonds',
        'errors',
        'filling',
        'isolation',
        'join',
        'judged',
        'lateness',
        'max_age',
        'odd_times',
        'odd_values',
        'out',
        'points',
        'progress',
        'reduce',
        'sliding',
        'window',
    ],
    'stream/runtime': [
        'ring',
        'run',
        'snapshot',
    ],
    'stream/udf': [
        'node',
        'wire',
    ],
    'tasks': [
        'checkpoint',
        'load',
        'saved_files',
        'start',
        'task',
        'versions',
    ],
    'tasks/offline/backtest': [
        'backtest',
    ],
    'tasks/offline/replay': [
        'recording',
        'replay',
    ],
    'tasks/offline/test': [
        'trial',
    ],
}
cmocka = dependency('cmocka')
mosquitto = dependency('libmosquitto', required: get_option('mqtt')) # subscribes to what the handler publishes
foreach folder, names : unit_tests
    foreach name : names
        program = executable('_'.join(['test', folder.split('/')[-1], name]), folder / 'test_' + name + '.c',
                             include_directories: include_directories('.'), dependencies: [kap, cmocka, mosquitto])
        test(folder / 'test_' + name, program, suite: 'unit', timeout: 120, workdir: meson.project_source_root(),
             env: ['ASAN_OPTIONS=detect_leaks=1:abort_on_error=1', 'UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1'])
    endforeach
endforeach
