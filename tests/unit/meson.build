# The folders are those of src. Each file FOLDER/test_NAME.c is one program, test_LAST_NAME, where LAST is the last part of
# FOLDER. The programs run in the project's folder.
unit_tests = {
    'alerts/handlers': [
        'answers',
        'internal',
        'links',
        'post_body',
        'reports',
        'secrets',
        'services',
        'sinks',
        'twilio',
    ],
    'alerts/incidents': [
        'incidents',
        'inventory',
    ],
    'alerts/notify': [
        'action_link',
        'burst',
        'dispatch',
        'failing_events',
        'group_texts',
        'problem_report',
        'sent_content',
        'spec',
    ],
    'alerts/silences': [
        'silence',
        'time_window',
    ],
    'alerts/state': [
        'acknowledgements',
        'commands',
        'due_notifications',
        'escalation',
        'event',
        'groups',
        'inhibitions',
        'list',
        'model',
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
        'httpd',
        'jwt',
        'origin',
        'password_checks',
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
        'blocked_addresses',
        'cert_authorities',
        'certificate_names',
        'collections',
        'cron',
        'diff',
        'duration',
        'escape_data',
        'files',
        'gzip',
        'http',
        'invariant',
        'json',
        'liveness',
        'lock',
        'log',
        'loop',
        'number',
        'problem_list',
        'processors',
        'redact',
        'size',
        'steady_clock',
        'text',
        'timer',
        'tz',
        'url',
        'wakeups',
        'yaml',
    ],
    'base/data': [
        'data',
        'line',
        'logged',
        'packed',
        'remote_write',
    ],
    'client': [
        'flags',
        'format',
        'http',
        'syntax',
    ],
    'cluster/alerts': [
        'backlog',
    ],
    'cluster/input': [
        'dedup_restore',
        'dedup_window',
        'skipped',
        'entries',
    ],
    'cluster/membership': [
        'cluster_clock',
        'member_file',
    ],
    'cluster/transfer': [
        'replica_status',
    ],
    'config': [
        'config',
        'toml',
    ],
    'config/definitions': [
        'action_links',
        'definitions',
        'overrides',
        'sessions',
        'silences',
        'tokens',
        'users',
    ],
    'history': [
        'alert_counts',
        'blocks',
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
    'net/http': [
        'calls',
    ],
    'net/influxdb': [
        'flux',
        'influxdb',
        'read_only',
        'rejected_lines',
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
        'compression',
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
    'protocol/replicated_log': [
        'output_id',
        'responses',
        'wire',
    ],
    'protocol/members': [
        'join',
        'join_token',
        'keyring',
        'member',
        'placement',
        'rendezvous',
        'state_source',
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
        'ordered_input',
        'overload',
    ],
    'stream/nodes': [
        'absent',
        'alert',
        'allocations',
        'arrival',
        'autoscale',
        'backfill_run',
        'barrier',
        'determinism',
        'diamonds',
        'errors',
        'eval_samples',
        'isolation',
        'join',
        'lateness',
        'left_out',
        'max_age',
        'group_lifecycle',
        'odd_times',
        'odd_values',
        'out',
        'points',
        'progress',
        'reduce',
        'resubmitted',
        'rule',
        'sliding',
        'window',
    ],
    'stream/runtime': [
        'instance',
        'ring',
        'snapshot',
    ],
    'stream/udf': [
        'node',
        'wire',
    ],
    'tasks': [
        'checkpoint',
        'deferral',
        'lifecycle',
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
        'task_test',
    ],
}
# These programs start other servers, need sanitizers, or have tests that measure real time. `make check` leaves
# them to `make check-all`, so that it skips nothing, and its result does not depend on the speed of the machine.
demanding_tests = ['alerts/handlers/sinks', 'alerts/notify/dispatch', 'alerts/state/topics', 'api/http/password_checks',
                   'inputs/batch/batch', 'net/rpc/net', 'stream/nodes/allocations', 'stream/runtime/instance', 'stream/udf/node']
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
