"""The table of test_limits.py: for each row of docs/reference/limits.md, one probe for each of its numbers, in their order.

A probe is called with the running test and the number from the page."""
import functools
import gzip
import json
import re
import socket
import subprocess

from cluster import ROOT, wait_equal, wait_for

API = '/kapacitor/v1'


def heavy(probe):
    """Marks a probe that only the soak runs."""
    probe.is_heavy = True
    return probe


def refused(send, reason=None, margin=0, excess=1):
    """send(test, n) returns a status and a text. It must succeed at the limit, and just past it fail with a text that has the limit, or else
    `reason`. If the limit also counts what surrounds the input, `margin` allows for that, and `excess` does if it is approximate."""
    def probe(test, limit):
        status, text = send(test, limit - margin)
        test.assertLess(status, 300, text[:300])
        expect_refusal(test, send(test, limit + excess), reason or limit)
    return probe


def expect_refusal(test, response, reason):
    status, text = response
    test.assertGreaterEqual(status, 400, text[:300])
    test.assertRegex(text[:5000], rf'\b{reason}\b')


def constant(file, name):
    """For a limit that needs another program, a cluster or hours to reach, this only compares the page with the source."""
    def probe(test, limit):
        value = re.search(rf'\b{name}(?: =)? ([^,;}}\n/]+)', (ROOT / file).read_text())[1]
        product, _, shift = value.partition('<<')
        factors = [int(number) for number in re.findall(r'\d+', product)]
        test.assertEqual(functools.reduce(int.__mul__, factors) << int(shift.strip(' )') or 0), limit)
    probe.is_constant = True
    return probe


def name_many(count, value='x'):
    return {f'n{i}': value for i in range(count)}


# Requests and points

def post(path, make_body, method='POST'):
    return lambda test, n: test.request(method, path, make_body(n))


def write(test, lines, db='other'):
    return test.request('POST', f'/write?db={db}&rp=autogen', gzip.compress(lines.encode(), 1), {'Content-Encoding': 'gzip'})


def make_comments(size):
    return ('#' + 'x' * 1022 + '\n') * (size // 1024) + '#' * (size % 1024)


def post_values(test, limit):
    limit = min(limit, test.MEMORY_BYTES >> 10)
    body = '[' + '{},' * limit + '{}]'
    expect_refusal(test, test.request('POST', '/api/v2/alerts', body), limit)


def post_remote_write(test, limit):
    """The body is Snappy: its length, one literal byte, and copies of 64 bytes."""
    size = limit + 1
    length = bytes(size >> shift & 127 | (128 if size >> shift > 127 else 0) for shift in range(0, size.bit_length(), 7))
    expect_refusal(test, test.request('POST', '/api/v1/prom/write?db=other', length + b'\0x' + b'\xfe\1\0' * (limit // 64)), limit)


def fill(send, reason=None, step=1, margin=0):
    """send(test, i) adds the things from number i on, `step` at a time. The server itself may have `margin` of them."""
    def probe(test, limit):
        for i in range(0, limit + step, step):
            response = send(test, i)
            if response[0] >= 300:
                break
        test.assertTrue(limit - margin - step < i <= limit, (i, response))
        expect_refusal(test, response, reason or limit)
    return heavy(probe)


def write_names(test, first):
    return write(test, '\n'.join('m ' + ','.join(f'f{i + k}=1' for k in range(64)) for i in range(first, first + 8192, 64)), 'machine')


def send_line(kind, make_line):
    """The listener must count a line at the limit as received, and one past it as bad."""
    def probe(test, limit):
        for n, counter in (limit, 'points_rx'), (limit + 1, 'points_parse_fail'):
            before = test.server.stats(kind)[counter]
            with socket.create_connection(('127.0.0.1', test.ports[kind])) as connection:
                connection.sendall(make_line(n).encode() + b'\n')
            wait_equal(counter, lambda: test.server.stats(kind)[counter], before + 1)
    return probe


def send_endless_line(test, limit):
    for kind in 'graphite', 'opentsdb':
        with socket.create_connection(('127.0.0.1', test.ports[kind]), 60) as connection:
            connection.sendall(b'put '.ljust(limit + 1, b'x'))
            test.assertEqual(connection.recv(1), b'')


# Alerts

def cut_alert(make_members, margin=0):
    """A posted alert must stay whole at the limit, lose something past it, and page in both cases."""
    def probe(test, limit):
        for n in limit - margin, limit + 1:
            name, sent = test.make_name(), make_members(n)
            sent['labels'] = sent.get('labels', {}) | {'alertname': name}
            test.assertEqual(test.request('POST', '/api/v2/alerts', [sent])[0], 200)
            test.await_page(name)
            listed, = json.loads(test.request('GET', f'/api/v2/alerts?filter=alertname%3D{name}')[1])
            test.assertEqual(all(listed.get(key) == value for key, value in sent.items()), n <= limit)
        test.assertTrue(test.scene.list_problems('TextsCut'))
    return probe


def raise_by_hand(make_members):
    return refused(post(API + '/alerts/raise', lambda n: {'topic': 'team', 'message': 'Help'} | make_members(n)))


def cut_opsgenie(make_members, part):
    """An alert with one `part` too many must page, and keep as many as the limit says."""
    def probe(test, limit):
        name = test.make_name()
        test.assertEqual(test.request('POST', '/v2/alerts', {'message': name, 'alias': name, 'entity': name, 'responders': [{'name': 'team'}]}
                                      | make_members(limit + 1))[0], 202)
        test.await_page(name)
        listed, = (alert for alert in json.loads(test.request('GET', '/api/v2/alerts')[1]) if name in json.dumps(alert))
        texts = *listed['annotations'].values(), ' '.join(listed['labels']), *listed['labels'].values()
        test.assertEqual(max(len(re.findall(part, text)) for text in texts), limit)
    return probe


@heavy
def open_many_alerts(test, limit):
    for first in range(0, limit, 1000):
        alerts = [{'labels': {'alertname': f'a{i}', 'topic': 'storm'}, 'endsAt': '2100-01-01T00:00:00Z'} for i in range(first, first + 1000)]
        test.assertEqual(test.request('POST', '/api/v2/alerts', alerts)[0], 200)
    body = {'message': 'One more', 'responders': [{'name': 'storm'}]}
    expect_refusal(test, test.request('POST', '/v2/alerts', body), 'alerts are open')
    test.assertTrue(test.scene.list_problems('AlertsRefused'))
    test.check_rule()
    test.request('POST', '/api/v2/alerts', [alert | {'endsAt': '2020-01-01T00:00:00Z'} for alert in alerts])
    test.assertEqual(test.request('POST', '/v2/alerts', body)[0], 202)


def page_schedules(test, limit):
    """The last handler matches only the second alert."""
    pages = test.scene.open_sink()
    for i in range(limit + 1):
        test.server.post('/oncall/people', {'id': f'p{i}', 'contacts': [{'kind': 'post', 'options': {'url': f'{pages.url}/{i}'}}]})
        test.server.post('/oncall/schedules', {'id': f's{i}', 'rotations': [{'people': [f'p{i}'], 'change': '09:00', 'from': '2020-01-06'}]})
        test.server.post('/alerts/topics/wide/handlers', {'id': f's{i}', 'kind': 'oncall', 'options': {'schedule': f's{i}'},
                                                          'match': '"alertname" == \'Past\'' if i == limit else ''})
    alerts = [{'labels': {'alertname': name, 'topic': 'wide'}} for name in ('At', 'Past')]
    test.request('POST', '/api/v2/alerts', alerts)
    wait_equal('the pages', lambda: len(pages.all()), 2 * limit)
    problem, = wait_for('the problem', lambda: test.scene.list_problems('NobodyReached'))
    test.assertRegex(problem['text'], f'at most {limit} schedules, so s{limit} was not notified of the open alert Past[^ ]* in topic')
    test.request('POST', '/api/v2/alerts', [alerts[1] | {'endsAt': '2020-01-01T00:00:00Z'}])
    wait_equal('the problem ends', lambda: test.scene.list_problems('NobodyReached'), [])


# Definitions

def add_silence(make_members):
    return refused(post(API + '/alerts/silences', lambda n: {'topic': 'muted', 'duration': '1h'} | make_members(n)))


def put_heartbeat(make_members):
    return refused(post(API + '/alerts/heartbeats/other', lambda n: {'interval': '1h', 'topic': 'team'} | make_members(n), 'PUT'))


def acknowledge(test, n):
    name = test.make_name()
    test.request('POST', '/api/v2/alerts', [{'labels': {'alertname': name}}])
    return test.request('POST', API + '/alerts/take', {'alerts': [{'topic': 'alertmanager', 'id': name}], 'by': 'ann', 'note': 'x' * n})


def define_schedule(test, steps=1, people=1):
    names = [f'p{i}' for i in range(people)]
    for name in names:
        define_person(test, 1, name)
    return test.request('POST', API + '/oncall/schedules', {
        'id': 'duty', 'rotations': [{'people': names, 'change': '09:00', 'from': '2020-01-06'}],
        'steps': [{'notify': 'on-call', 'after': f'{i}m'} for i in range(steps)]})


def define_person(test, contacts, name='ann'):
    return test.request('POST', API + '/oncall/people', {'id': name, 'contacts': [
        {'kind': 'post', 'options': {'url': f'{test.pages.url}/{i}'}} for i in range(contacts)]})


def define_task(make_script, make_vars=lambda n: {}, status='disabled'):
    def send(test, n):
        return test.request('POST', API + '/tasks', {'id': test.make_name(), 'dbrps': [{'db': 'other', 'rp': 'autogen'}], 'status': status,
                                                     'script': make_script(n), 'vars': make_vars(n)})
    return send


def define_lambda(make_expression):
    return define_task(lambda n: f'stream|from()|where(lambda: {make_expression(n)})')


def define_query(make_query):
    return define_task(lambda n: f"batch|query('''{make_query(n)}''').period(1m).cron('0 0 1 1 *')", status='enabled')


def make_long_var(n):
    return {'a': {'type': 'string', 'value': 'x' * n}}


def make_nested_template(n):
    return "stream|from()|alert().message('" + '{{if 1}}' * n + '{{end}}' * n + "')"


def make_large_lambda(n):
    """Each use of the var adds about 1,000 operators and values."""
    part, whole = ' + '.join(['"v"'] * 500), ' + '.join(['a'] * (n // 1000 + 1))
    return f"var a = lambda: {part}\nstream|from()|eval(lambda: {whole}).as('x')"


# Files

def run_program(test, program, text, *arguments):
    """Gives the program a file with the text, and returns its result like that of a request."""
    file = test.server.folder / ('input.conf' if program == 'kapacitord' else 'input.yaml')
    file.write_text(text)
    done = subprocess.run([*test.caps, test.server.build / 'cmd' / program, *arguments, file], capture_output=True, text=True)
    test.assertGreaterEqual(done.returncode, 0, 'a signal has ended the program')
    return 400 if done.returncode else 200, done.stderr


def read_config(make_text):
    return lambda test, n: run_program(test, 'kapacitord', make_text(n), 'config', '-config')


def read_handler(make_text):
    def send(test, n):
        return run_program(test, 'kapacitor', make_text(n), '-url', test.server.url, 'define-topic-handler')
    return send


HANDLER = 'topic: muted\nid: other\nkind: log\noptions: {path: /dev/null}\n'

PROBES = {
    'an HTTP request': [
        refused(lambda test, n: test.request('GET', '/ping?a='.ljust(n, 'x'))),
        refused(lambda test, n: test.request('GET', '/ping?' + '&'.join(f'a{i}=' for i in range(n)))),
        refused(lambda test, n: test.request('GET', '/ping', None, {'X-Long': 'x' * n}), 'header', margin=2048, excess=8192)],
    'its body': [refused(post('/api/v2/alerts', lambda n: '[]'.ljust(n))), post_values],
    'a write, uncompressed': [refused(lambda test, n: write(test, make_comments(n))), post_remote_write],
    'a point': [refused(lambda test, n: write(test, 'm,t='.ljust(n - 1, 'x') + ' v=1'), margin=4),
                constant('src/cluster/input/writes.h', 'KAP_CLUSTER_POINT_BYTES')],
    'names since the start': [fill(write_names, 'names', step=8192, margin=8192),
                              fill(lambda test, i: write(test, 'm v=1', f'd{i}'), 'databases', margin=3)],
    'Graphite, OpenTSDB': [send_endless_line, send_line('graphite', lambda n: '.'.join('a' * n) + ' 1 1500000000'),
                           send_line('opentsdb', lambda n: 'put m 1500000000 1 ' + ' '.join(f't{i}=x' for i in range(n)))],
    'a scrape': [constant('src/inputs/scraping/scraper.c', 'BODY_BYTES'), constant('src/inputs/scraping/prometheus.c', 'LABELS_MAX')],
    'a message': [constant('src/inputs/kafka/consumer.c', 'MESSAGE_BYTES_MAX'), constant('src/stream/udf/wire.h', 'KAP_UDF_FRAME_BYTES')],
    "InfluxDB's responses": [constant('src/net/influxdb/query.h', 'KAP_RESULT_CHUNK_BYTES'),
                             constant('src/net/influxdb/flux.h', 'KAP_FLUX_RECORD_BYTES'), constant('src/net/influxdb/flux.h', 'KAP_FLUX_COLUMNS')],
    'a filter': [refused(lambda test, n: test.request('GET', API + '/alerts/events?filter=' + '+'.join(f'a{i}%3Dx' for i in range(n))))],

    'a posted alert': [cut_alert(lambda n: {'labels': name_many(n - 1)}), cut_alert(lambda n: {'labels': {'a': 'x' * n}}, margin=30),
                       cut_alert(lambda n: {'annotations': name_many(n)}), cut_alert(lambda n: {'annotations': {'a': 'x' * (n - 1)}}),
                       cut_alert(lambda n: {'generatorURL': 'http://localhost/'.ljust(n, 'x')})],
    'a page by hand': [raise_by_hand(lambda n: {'message': 'x' * n}), raise_by_hand(lambda n: {'details': 'x' * n}),
                       raise_by_hand(lambda n: {'labels': name_many(n)}), raise_by_hand(lambda n: {'labels': {'a': 'x' * n}})],
    "a request of Opsgenie's API": [refused(post('/v2/alerts', lambda n: '{"message": "Long", "responders": [{"name": "team"}]}'.ljust(n)))],
    'its alert': [cut_opsgenie(lambda n: {'message': 'Q' * n}, 'Q'), cut_opsgenie(lambda n: {'description': 'Q' * n}, 'Q'),
                  cut_opsgenie(lambda n: {'details': {f'Q{i}': 'x' for i in range(n)}}, 'Q'),
                  cut_opsgenie(lambda n: {'tags': [f'Q{i}:x' for i in range(n)]}, r'Q\d+\b(?!:)'),
                  constant('src/api/opsgenie/opsgenie_alert.h', 'KAP_OPSGENIE_RESPONDERS_MAX')],
    'open alerts': [open_many_alerts],
    "one alert's sources and destinations": [constant('src/alerts/state/table/active_alert.h', 'KAP_SOURCES_MAX'),
                                             constant('src/alerts/state/table/active_alert.h', 'KAP_NFLOG_MAX')],
    "one alert's schedules": [page_schedules],
    'waiting on a member': [constant('src/protocol/replicated_log/commands.c', 'COMMANDS_MAX'),
                            constant('src/protocol/replicated_log/replog.c', 'config->max_pending :')],
    'dead letters of a member': [constant('src/cluster/alerts/dead_letters.h', 'KAP_DEAD_LETTERS_MAX')],

    'a cluster': [
        constant('src/base/daemon/members.h', 'KAP_MEMBERS_MAX'), constant('src/protocol/catalog/catalog.h', 'KAP_CATALOG_ENTRIES'),
        fill(post(API + '/alerts/silences', lambda i: {'topic': f'muted{i}', 'duration': '1h'})),
        constant('src/config/definitions/overrides.c', 'MAX_OVERRIDES'),
        fill(lambda test, i: test.request('PUT', f'{API}/alerts/heartbeats/h{i}', {'interval': '1h', 'topic': 'team'}), margin=1)],
    'a definition': [
        refused(define_task(lambda n: "var a = ''\nstream|from().measurement(a)", make_long_var), margin=8192),
        refused(post(API + '/templates', lambda n: {'id': 'x' * n, 'script': 'stream|from()'}))],
    'a silence': [add_silence(lambda n: {'matchers': [{'name': name, 'value': 'x'} for name in name_many(n)]}),
                  add_silence(lambda n: {'comment': 'x' * n}), add_silence(lambda n: {'author': 'x' * n})],
    'an acknowledgement': [refused(acknowledge)],
    'a heartbeat': [refused(lambda test, n: test.request('PUT', f'{API}/alerts/heartbeats/{"x" * n}', {'interval': '1h', 'topic': 'team'})),
                    put_heartbeat(lambda n: {'labels': name_many(n)}), put_heartbeat(lambda n: {'match': [f'a{i}=x' for i in range(n)]}),
                    put_heartbeat(lambda n: {'message': 'x' * n})],
    'on-call': [refused(lambda test, n: define_schedule(test, steps=n)), refused(lambda test, n: define_schedule(test, people=n)),
                refused(define_person)],
    'a script': [refused(define_task(lambda n: 'stream|from()'.ljust(n))),
                 refused(define_task(lambda n: 'stream|from()' + '|log()' * (n - 2))),
                 refused(define_lambda(lambda n: '(' * n + 'TRUE' + ')' * n), margin=3),
                 constant('src/lang/tick/vars_json.c', 'MAX_LIST_DEPTH')],
    'a lambda': [refused(define_lambda(lambda n: '"v"' + ' OR "v"' * n), margin=10), refused(define_task(make_large_lambda), margin=3000),
                 refused(define_lambda(lambda n: f'"v" =~ /{"x" * n}/')), constant('src/lang/lambda/functions_str.c', 'MAX_RESULT_BYTES')],
    'a template': [
        refused(define_task(lambda n: "var a = ''\nstream|from()|alert().message(a)", make_long_var, 'enabled')),
        refused(define_task(make_nested_template, status='enabled'), margin=1),
        constant('src/lang/template/internal.h', 'KAP_T_MAX_OUTPUT'), constant('src/lang/template/internal.h', 'KAP_T_MAX_STEPS')],
    'an InfluxQL query': [refused(define_query(lambda n: 'SELECT v FROM other.autogen.m'.ljust(n))),
                          refused(define_query(lambda n: f'SELECT v{" + v" * n} FROM other.autogen.m'), 'too many operators'),
                          refused(define_query(lambda n: f'SELECT {"(" * n}v{")" * n} FROM other.autogen.m'), 'too deeply', margin=2)],

    '`kapacitor.conf`': [refused(read_config(make_comments)), refused(read_config(lambda n: 'a = ' + '[' * n + ']' * n)),
                         refused(read_config(lambda n: ''.join(f'[[httppost]]\nendpoint = "e{i}"\nurl = "http://localhost"\n' for i in range(n))))],
    'other files': [refused(read_handler(lambda n: HANDLER + make_comments(n - len(HANDLER)))),
                    constant('src/tasks/offline/test/task_test.h', 'KAP_TASK_TEST_FILE_BYTES'),
                    constant('src/tasks/load_directory/load.h', 'KAP_LOAD_FILE_BYTES')],
    'YAML or JSON in them': [constant('src/base/encoding/json.h', 'KAP_JSON_READ_DEPTH'), constant('src/base/encoding/yaml.h', 'KAP_YAML_VALUES'),
                             constant('src/base/encoding/yaml.h', 'KAP_YAML_ALIASED')],
    '`sideload`': [constant('src/stream/nodes/sideload/sideload_source.c', name) for name in ('FILE_BYTES_MAX', 'FILES_MAX', 'DEPTH_MAX')],
    '`kapacitor convert`': [constant('cmd/kapacitor/convert/convert_routes.c', 'ROUTES_MAX'),
                            constant('cmd/kapacitor/convert/convert_tree.c', 'MAX_UNPACKED_BYTES')],
    'a recording': [constant('src/tasks/offline/replay/recording.h', f'KAP_RECORDING_{name}_BYTES') for name in ('LINE', 'BATCH')],
    'a calendar': [constant('src/oncall/calendars/calendar.h', 'KAP_CALENDAR_BYTES'), constant('src/oncall/calendars/ical.c', 'MAX_LINES'),
                   constant('src/oncall/calendars/calendar.c', 'MAX_STEPS')],
    'its entries': [constant('src/oncall/calendars/calendar.h', 'KAP_CALENDAR_ENTRIES'), constant('src/oncall/calendars/series.c', 'SERIES_STEPS'),
                    constant('src/oncall/schedule.h', 'KAP_ON_CALL_PEOPLE')],
}
