# The folders are those of src. Each file FOLDER/test_NAME.c is one program, test_LAST_NAME, where LAST is the last part of
# FOLDER. The programs run in the project's folder.
unit_tests = {
    'alerts/handlers': [
        'answers',
        'internal',
        'links',
        'reports',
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
        'group_texts',
        'sent',
        'spec',
    ],
    'alerts/silences': [
        'silence',
        'time_window',
    ],
    'alerts/state': [
        'acknowledgements',
        'commands',
        'escalation',
        'event',
        'groups',
        'list',
        'inhibitions',
        'model',
        'owed',
        'packed_row',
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
    'api/validation': [
        'validation',
    ],
    'base': [
        'activity',
        'authorities',
        'blocked',
        'certificate_names',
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
        'problem_list',
        'processors',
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
        'backlog',
    ],
    'cluster/input': [
        'known',
        'recall',
        'skipped',
    ],
    'cluster/transfer': [
        'presence',
    ],
    'config': [
        'config',
        'toml',
    ],
    'config/definitions': [
        'answers',
        'definitions',
        'overrides',
        'sessions',
        'silences',
        'tokens',
        'users',
    ],
    'history': [
        'alert_counts',
        'chapters',
        'record_pages',
    ],
    'inputs/backfill': [
        'points',
        'reader',
    ],
    'inputs/batch': [
        'batch',
        'source',
        'store',
    ],
    'inputs/kafka': [
        'partitions',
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
        'dialects',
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
        'blame',
        'flux',
        'influxdb',
        'read_only',
        'result',
        'spool',
        'standby',
        'subscribe',
        'write_queue',
    ],
    'net/prometheus': [
        'client',
    ],
    'net/rpc': [
        'net',
    ],
    'oncall': [
        'calendar',
        'feed',
        'recurrence',
        'roster',
        'schedule',
    ],
    'protocol/catalog': [
        'catalog',
        'hlc',
    ],
    'protocol/delivery': [
        'record',
        'responses',
        'wire',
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
    'server/monitor': [
        'heartbeat_data',
    ],
    'storage': [
        'alert_db',
        'backup',
        'catalog_db',
        'damage',
        'db',
        'db_repair',
        'durability',
        'identity',
        'journal',
        'seglog',
        'sync',
        'write_behind',
    ],
    'stream/engine': [
        'by_task',
        'engine',
        'moving',
        'ordered',
        'overload',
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
        'left_out',
        'max_age',
        'odd_times',
        'odd_values',
        'out',
        'points',
        'progress',
        'reduce',
        'rule',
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
        'rule_files',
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
        'zip',
    ],
    'tasks/offline/test': [
        'trial',
    ],
}
# These programs start other servers, need sanitizers, or have tests that must keep pace with the real clock. `make check` leaves
# them to `make check-all`, so that it skips nothing, and its result does not depend on the speed of the machine.
demanding_tests = ['alerts/handlers/sinks', 'alerts/notify/dispatch', 'inputs/batch/batch', 'net/rpc/net',
                   'stream/nodes/allocations', 'stream/udf/node']
cmocka = dependency('cmocka')
mosquitto = dependency('libmosquitto', required: get_option('b_sanitize') != 'none') # subscribes to what the handler publishes
foreach folder, names : unit_tests
    foreach name : names
        is_demanding = folder / name in demanding_tests
        if folder / name == 'alerts/handlers/sinks' and not mosquitto.found()
            continue
        endif
        program = executable('_'.join(['test', folder.split('/')[-1], name]), folder / 'test_' + name + '.c',
                             include_directories: include_directories('.'),
                             dependencies: [kap_for_tests, cmocka, is_demanding ? mosquitto : []],
                             override_options: ['optimization=0']) # optimising a test takes longer than running it
        check_programs += is_demanding ? [] : program
        test(folder / 'test_' + name, program, suite: is_demanding ? 'demanding' : 'unit', timeout: 120, workdir: meson.project_source_root(),
             env: ['ASAN_OPTIONS=detect_leaks=1:abort_on_error=1', 'UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1'])
    endforeach
endforeach
