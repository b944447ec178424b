"""The table of test_limits.py: for each row of docs/reference/limits.md, one probe for each of its numbers, in their order.

A probe is called with the running test and the number from the page."""
import base64
import functools
import gzip
import json
import re
import signal
import socket
import subprocess
import sys
import time
import zipfile

from cluster import ROOT, wait_equal, wait_for
from endpoint import Endpoint
from kafka_broker import Broker
from problem_scene import Scene, edit_config, restart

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


def logged(send, reason=None, margin=0):
    """For input that no request carries. send(test, n, name) supplies it, and it raises the alert `name` if it is accepted. That must
    happen at the limit. Just past it, the log must get an error that has the limit, or else `reason`."""
    def probe(test, limit):
        def has_error():
            return re.search(rf'lvl=(error|warn).*\b{reason or limit}\b', test.server.log.read_text())
        name = test.make_name()
        send(test, limit - margin, name)
        wait_for('the input at the limit pages', lambda: has_paged(test, name) or has_error(), 120)
        test.assertIsNone(has_error())
        send(test, limit + 1, test.make_name())
        wait_for('the error', has_error, 120)
    return heavy(probe)


def has_paged(test, name):
    return any(name in delivery.event['id'] for delivery in test.pages.all())


def make_alert(name, condition='TRUE'):
    return f"|alert().id('{name}').crit(lambda: {condition}).details('').topic('team')"


def reconfigure(test, sections):
    test.server.write_config(sections)
    restart(test.server)


def open_peer(test, respond):
    peer = Endpoint(respond)
    test.scene.callback(peer.close)
    return peer


def constant(file, name):
    """Only compares the page with the source: for a limit that a unit test plays, because a real server would need hours or many machines."""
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


@heavy
def write_to_cluster(test, limit):
    """The limit counts the point as the members send it to each other."""
    with Scene(test.server.build, 2) as scene:
        def send(_, n):
            return scene.members[1].request('POST', '/write?db=machine', f'm s="{"x" * n}"', timeout=120)
        scene.start()
        scene.add_handler('team', 'pages', test.pages)
        scene.define('large', "stream|from().measurement('m')|eval(lambda: 1).as('v')" + make_alert('large'))
        refused(send, '24 MiB', margin=1024)(test, limit)
        test.await_page('large')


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


def scrape(make_body):
    def send(test, n, name):
        body = make_body(n, name).encode()
        target = open_peer(test, lambda request: (200, body))
        test.scene.define(name, f"stream|from().measurement('{name}')" + make_alert(name))
        reconfigure(test, f'[[static-discovery]]\nenabled = true\nid = "all"\ntargets = ["127.0.0.1:{target.port}"]\n'
                          '[[scraper]]\nenabled = true\nname = "nodes"\ndb = "machine"\nrp = "autogen"\nscrape-interval = "5s"\n'
                          'discoverer-service = "static-discovery"\ndiscoverer-id = "all"\n')
    return send


def make_wide_metric(n, name):
    """The name and the instance are labels too."""
    return name + '{' + ','.join(f'l{i}="x"' for i in range(n - 2)) + '} 1\n'


def produce_message(test, n, name):
    broker = Broker()
    test.scene.callback(broker.close)
    test.scene.define(name, f"stream|from().measurement('{name}')" + make_alert(name))
    reconfigure(test, broker.make_config() + f'topics = ["{name}"]\n')
    wait_for('the server reads the topic', lambda: broker.was_fetched, 60)
    broker.send(f'{name} v=1\n' + make_comments(n - len(name) - 5), compress=lambda data: gzip.compress(data, 1))


LARGE_UDF = f'''
import sys
sys.path.insert(0, {str(ROOT / 'docs/examples/udf')!r})
import kapudf
class Large(kapudf.Function):
    def point(self, point):
        size = int(point['fields']['size'])
        message = dict(name='m', time=point['time'], strings=dict(s='x' * size))
        excess = len(kapudf.encode(kapudf.RESPONSE, dict(point=message))) - size
        self.answer('point', dict(message, strings=dict(s='x' * (size - excess))))
kapudf.run(Large)
'''


def answer_from_udf(test, n, name):
    program = test.server.folder / 'large.py'
    program.write_text(LARGE_UDF)
    reconfigure(test, f'[udf.functions.large]\nprog = "{sys.executable}"\nargs = ["-B", "{program}"]\ntimeout = "2m"\n')
    test.scene.define(name, f"stream|from().measurement('{name}')@large()|eval(lambda: 1).as('v')" + make_alert(name))
    test.server.write(f'{name} size={n}')


def answer_query(node, make_body):
    """Only the first query gets the body."""
    def send(test, n, name):
        bodies = [make_body(n).encode()]
        store = open_peer(test, lambda request: (200, bodies.pop()) if bodies and 'query' in request.path else 204)
        reconfigure(test, f'[[influxdb]]\nenabled = true\nname = "db"\nurls = ["{store.url}"]\ndisable-subscriptions = true\n')
        test.scene.define(name, f"batch|{node}.cluster('db').period(1m).every(1s)|count('v')" + make_alert(name))
    return send


def pad_object(members, size):
    return json.dumps(members)[:-1].ljust(size - 1) + '}'


def make_chunk(n):
    return pad_object({'results': [{'series': [{'name': 'm', 'columns': ['time', 'v'], 'values': [['2020-01-01T00:00:00Z', 1]]}]}]}, n)


def make_flux_table(texts):
    """The table has a time, a value, and a further column for each text."""
    count = len(texts)
    return (f'#datatype,string,long,dateTime:RFC3339,double{",string" * count}\r\n#group,false,false,false,false{",false" * count}\r\n'
            f'#default,_result,,,{"," * count}\r\n,result,table,_time,v,{",".join(name_many(count))}\r\n'
            f',,0,2020-01-01T00:00:00Z,1,{",".join(texts)}\r\n\r\n')


def answer_flux(make_texts):
    return answer_query("queryFlux('from(bucket: \"b\")').org('o')", lambda n: make_flux_table(make_texts(n)))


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
def page_responders(test, limit):
    pages = test.scene.open_sink()
    teams = [f'team{i}' for i in range(limit + 1)]
    for team in teams:
        test.server.post(f'/alerts/topics/{team}/handlers', {'id': 'pages', 'kind': 'post', 'options': {'url': pages.url}})
    status, text = test.request('POST', '/v2/alerts', {'message': 'Wide', 'responders': [{'name': team} for team in teams]})[:2]
    test.assertEqual((status, json.loads(text).get('warning')), (202, f'the responder "{teams[-1]}" is beyond the limit of {limit} responders'))
    wait_for('the problem', lambda: test.scene.list_problems('ResponderUnknown'))
    test.assertIn('Wide', json.dumps(test.server.get('/alerts/topics/alertmanager/events')))
    wait_equal('the pages', lambda: len(pages.all()), limit)
    test.assertEqual([team for team in teams if test.server.get(f'/alerts/topics/{team}/events')['events']], teams[:limit])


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


@heavy
def share_alert(test, limit):
    """All groups but the oldest recover. The alert stays open only if that one was not replaced."""
    def list_open():
        return {event['id'] for event in test.server.get('/alerts/events')['events']}
    for n in limit, limit + 1:
        name, last = test.make_name(), test.make_name()
        test.scene.define(name, f"""stream|from().measurement('{name}').groupBy('host')|alert().id('{{{{ index .Tags "host" | printf "%.8s" }}}}')
                                    .crit(lambda: "v" > 0).stateChangesOnly().topic('storm')""")
        for first, value in (0, 1), (1, 0):
            test.server.write('\n'.join(f'{name},host={name}-{i} v={value}' for i in range(first, n)))
        test.server.write(f'{name},host={last} v=1')
        wait_for('the task has had all points', lambda last=last: last in list_open(), 60)
        test.assertEqual(name in list_open(), n == limit)


@heavy
def notify_many_handlers(test, limit):
    """Each handler must get the alert and its end, also if its entry in the notification log was replaced."""
    def list_notified(level):
        return {request.path for request in list(requests) if json.loads(request.body)['level'] == level}
    for n in limit, limit + 1:
        requests, name = [], test.make_name()
        receiver = open_peer(test, lambda request, requests=requests: requests.append(request) or 200)
        for i in range(n):
            test.server.post(f'/alerts/topics/{name}/handlers', {'id': f'h{i}', 'kind': 'post', 'options': {'url': f'{receiver.url}/{i}'}})
        for level, end in ('CRITICAL', '2100-01-01T00:00:00Z'), ('OK', '2020-01-01T00:00:00Z'):
            test.request('POST', '/api/v2/alerts', [{'labels': {'alertname': name, 'topic': name}, 'endsAt': end}])
            wait_equal(f'all handlers get {level}', lambda: len(list_notified(level)), n, 120)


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


@heavy
def refuse_deliveries(test, limit):
    def post_alerts(names):
        alerts = [{'labels': {'alertname': name, 'topic': 'refused'}, 'endsAt': '2100-01-01T00:00:00Z'} for name in names]
        test.assertEqual(test.request('POST', '/api/v2/alerts', alerts)[0], 200)

    def list_letters():
        return test.server.get('/alerts/dead-letters')['dead-letters']
    receiver = test.scene.open_sink(400)
    test.scene.add_handler('refused', 'refuses', receiver)
    post_alerts(['Oldest'])
    wait_for('the first letter', list_letters)
    post_alerts(name_many(limit - 1))
    wait_for('all letters', lambda: len(list_letters()) == limit, 300, every=2)
    test.assertIn('Oldest', json.dumps(list_letters()))
    post_alerts(['Newest'])
    wait_for('the last letter', lambda: 'Newest' in json.dumps(list_letters()), 60)
    test.assertEqual(len(list_letters()), limit)
    test.assertNotRegex(json.dumps(list_letters()), 'Oldest', 'the oldest letter is kept')


@heavy
def pile_up_events(test, limit):
    """One host repeats its level to a handler that is down. The test's own alerts then show that changes still have room."""
    test.scene.add_handler('failing', 'down', test.scene.open_sink(503))
    test.scene.define('flood', "stream|from().measurement('flood')|alert().details('').crit(lambda: TRUE).topic('failing')")
    began_ns = time.time_ns()
    for first in range(0, limit + 1, 10_000):
        if first < limit:
            test.assertEqual(test.scene.list_problems('AlertsRefused'), [])
        test.server.write('\n'.join(f'flood v=1 {began_ns + i}' for i in range(first, first + 10_000)))
    wait_for('the problem pages', lambda: test.scene.list_levels('AlertsRefused', {'sender': 'tasks'}), 300)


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


def render_template(make_text):
    """The template is the alert's message. `s` is a field of 4,096 bytes."""
    def send(test, n, name):
        test.server.post('/tasks', {'id': name, 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}],
                                    'script': f"var a = ''\nstream|from().measurement('{name}')" + make_alert(name) + '.message(a)',
                                    'vars': {'a': {'type': 'string', 'value': make_text(n)}}})
        test.server.write(f'{name} s="{"x" * 4096}"')
    return send


def make_steps(n):
    """The whole template is a step, and an action with its operand is two."""
    return '{{""}}' * ((n - 1) // 2) + 'x' * ((n - 1) % 2)


def make_large_lambda(n):
    """Each use of the var adds about 1,000 operators and values."""
    part, whole = ' + '.join(['"v"'] * 500), ' + '.join(['a'] * (n // 1000 + 1))
    return f"var a = lambda: {part}\nstream|from()|eval(lambda: {whole}).as('x')"


def make_nested_lists(n):
    var = {'type': 'string', 'value': 'x'}
    for _ in range(n):
        var = {'type': 'list', 'value': [var]}
    return {'a': var}


def replace_string(test, n, name):
    condition = f"""strLength(strReplace("s", 'x', "r", -1)) == {n}"""
    test.scene.define(name, f"stream|from().measurement('{name}')" + make_alert(name, condition))
    test.server.write(f'{name} s="{"x" * (n // 4096)}{"y" * (n % 4096)}",r="{"z" * 4096}"')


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


def run_task_test(test, n):
    folder = test.server.folder
    (folder / 'count.tick').write_text("dbrp \"d\".\"r\"\nstream|from()" + make_alert('one') + ".message('seen')")
    (folder / 'data.txt').write_text('m v=1 0\n' + make_comments(n - 8))
    text = 'script: count.tick\ncases:\n- {name: large, file: data.txt, expect: {alerts: "1970-01-01T00:00:00Z CRITICAL one: seen"}}\n'
    (folder / 'count.test.yaml').write_text(text)
    return run_client(test, 'test', folder / 'count.test.yaml')


def run_client(test, *arguments):
    code, text = test.server.client('kapacitor', *arguments, check=False)
    test.assertGreaterEqual(code, 0, 'a signal has ended the program')
    return 400 if code else 200, text


def load_handler(test, n, name):
    """The handler in the file is the only one of its topic."""
    folder = test.server.folder / 'load'
    if not folder.exists():
        (folder / 'handlers').mkdir(parents=True)
        edit_config(test.server, '[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{folder}"')
        restart(test.server)
    text = f'topic: {name}\nid: pages\nkind: post\noptions: {{url: "{test.pages.url}"}}\n'
    (folder / 'handlers/pages.yaml').write_text(text + make_comments(n - len(text)))
    test.server.process.send_signal(signal.SIGHUP)
    wait_for('the file is read', lambda: test.request('GET', f'{API}/alerts/topics/{name}/handlers/pages')[0] == 200
             or 'pages.yaml' in test.server.log.read_text())
    test.request('POST', '/api/v2/alerts', [{'labels': {'alertname': name, 'topic': name}}])


def sideload(make_files):
    """make_files(n) returns the text of each path. The first file sets `v`, which must reach the task."""
    def send(test, n):
        name, files = test.make_name(), make_files(n)
        folder = test.server.folder / name
        for path, text in files.items():
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / path).write_text(text)
        script = (f"stream|from().measurement('{name}')|sideload().source('file://{folder}').order('{next(iter(files))}').field('v', 0)"
                  + make_alert(name, '"v" == 1'))
        response = test.request('POST', API + '/tasks', {'id': name, 'script': script, 'status': 'enabled',
                                                         'dbrps': [{'db': 'machine', 'rp': 'autogen'}]})
        if response[0] >= 300:
            return response

        def find_started():
            task = test.server.get(f'/tasks/{name}')
            return 'still starting' not in task['error'] and task
        if error := wait_for('the start has ended', find_started, 300)['error']:  # A slow start goes on after the response.
            return 400, error
        test.server.write(f'{name} other=1')
        test.await_page(name)
        return response
    return send


def read_yaml(make_value):
    """Sideload takes any YAML, whereas the other readers refuse unknown keys."""
    return sideload(lambda n: {'a.yml': f'v: 1\nunused: {make_value(n)}\n'})


def make_aliases(n):
    """The list counts as a value, like each of its 999 elements."""
    return '[&many [' + '1,' * 999 + '], &one 1, ' + '*many,' * (n // 1000) + '*one,' * (n % 1000) + ']'


def convert(make_text):
    def send(test, n):
        file = test.server.folder / 'alertmanager.yml'
        file.write_text(make_text(n))
        return run_client(test, 'convert', file, test.server.folder / test.make_name())
    return send


def make_routes(n):
    return ('receivers: [{name: all, webhook_configs: [{url: "http://localhost"}]}]\nroute:\n  receiver: all\n  routes:\n'
            + ''.join(f'  - match: {{team: t{i}}}\n' for i in range(n)))


def make_secret(n):
    text = make_routes(1)
    packed = base64.b64encode(gzip.compress((text + make_comments(n - len(text))).encode())).decode()
    return f'kind: Secret\ndata:\n  alertmanager.yaml.gz: {packed}\n'


def replay(source, write_recording):
    def send(test, n):
        name = test.make_name()
        write_recording(test.server.folder / 'data/replay' / name, n)
        restart(test.server)
        test.server.post('/tasks', {'id': name, 'script': source + '|log()', 'dbrps': [{'db': 'd', 'rp': 'r'}]})
        return run_client(test, 'replay', '-task', name, '-recording', name)
    return send


def write_long_line(path, n):
    path.with_suffix('.srpl').write_bytes(gzip.compress(b'd\nr\n' + b'm s="'.ljust(n - 3, b'x') + b'" 1\n', 1))


def write_large_batch(path, n):
    with zipfile.ZipFile(path.with_suffix('.brpl'), 'w', zipfile.ZIP_DEFLATED, compresslevel=1) as file:
        file.writestr('0', pad_object({'name': 'm', 'points': [{'fields': {'v': 1}, 'time': '2020-01-01T00:00:00Z'}]}, n))


def make_event(uid, title='ann', start=None, duration='P30D', more=''):
    start = start or time.strftime('%Y%m%dT%H%M00Z', time.gmtime(time.time() - 600))
    return f'BEGIN:VEVENT\nUID:{uid}\nSUMMARY:{title}\nDTSTART:{start}\nDURATION:{duration}\n{more}END:VEVENT\n'


def make_calendar(events):
    return f'BEGIN:VCALENDAR\n{events}END:VCALENDAR\n'


def make_long_calendar(n):
    room = n - len(make_calendar(make_event(0)))
    return make_calendar(make_event(0) + ('X-A:'.ljust(1023, 'x') + '\n') * (room // 1024 - 1) + 'X-A:'.ljust(1023 + room % 1024, 'x') + '\n')


def repeat_each_minute(uid, count, start=None):
    """A daily rule examines each day only once, whereas FREQ=MINUTELY examines it again with each time."""
    hours, minutes = (','.join(map(str, range(n))) for n in (24, 60))
    return make_event(uid, start=start, duration='PT1M', more=f'RRULE:FREQ=DAILY;BYHOUR={hours};BYMINUTE={minutes};COUNT={count}\n')


def make_past_series(count, n):
    """The server must count through these n times to learn that the series have ended."""
    return make_calendar(make_event('now') + ''.join(repeat_each_minute(i, n // count, '20000101T000000Z') for i in range(count)))


def read_calendar(make_text, reason=None, margin=0, on_call_beyond=0):
    """At the limit somebody must be on call. Just past it, the schedule must have a problem with the limit, or else with `reason`."""
    def probe(test, limit):
        def read(n):
            def find_schedule():
                schedule, = (s for s in test.server.get('/oncall')['schedules'] if s['id'] == name)
                return (schedule['on-call'] or re.search(pattern, str(schedule.get('problems')))) and schedule
            name = test.make_name()
            (test.server.folder / name).write_text(make_text(n))
            test.server.post('/oncall/schedules', {'id': name, 'calendar': str(test.server.folder / name)})
            schedule = wait_for('the calendar is read', find_schedule, 60)
            return len(schedule['on-call']), str(schedule['problems'])
        pattern = rf'(more than|at most) {reason or limit}\b'
        for person in 'ann', *name_many(17):
            define_person(test, 1, person)
        test.assertNotRegex(read(limit - margin)[1], pattern)
        on_call, problems = read(limit + 1)
        test.assertRegex(problems, pattern)
        test.assertEqual(on_call, on_call_beyond)
    return heavy(probe)


PROBES = {
    'an HTTP request': [
        refused(lambda test, n: test.request('GET', '/ping?a='.ljust(n, 'x'))),
        refused(lambda test, n: test.request('GET', '/ping?' + '&'.join(f'a{i}=' for i in range(n)))),
        refused(lambda test, n: test.request('GET', '/ping', None, {'X-Long': 'x' * n}), 'header', margin=2048, excess=8192)],
    'its body': [refused(post('/api/v2/alerts', lambda n: '[]'.ljust(n))), post_values],
    'a write, uncompressed': [refused(lambda test, n: write(test, make_comments(n))), post_remote_write],
    'a point': [refused(lambda test, n: write(test, 'm,t='.ljust(n - 1, 'x') + ' v=1'), margin=4),
                write_to_cluster],
    'names since the start': [fill(write_names, 'names', step=8192, margin=8192),
                              fill(lambda test, i: write(test, 'm v=1', f'd{i}'), 'databases', margin=3)],
    'Graphite, OpenTSDB': [send_endless_line, send_line('graphite', lambda n: '.'.join('a' * n) + ' 1 1500000000'),
                           send_line('opentsdb', lambda n: 'put m 1500000000 1 ' + ' '.join(f't{i}=x' for i in range(n)))],
    'a scrape': [
        logged(scrape(lambda n, name: f'{name} 1\n' + make_comments(n - len(name) - 3))),
        logged(scrape(make_wide_metric))],
    'a message': [logged(produce_message, '64 MiB'), logged(answer_from_udf)],
    "InfluxDB's responses": [
        logged(answer_query("query('SELECT v FROM machine.autogen.m')", make_chunk)),
        logged(answer_flux(lambda n: ['x' * n]), 'record is too long', margin=64),
        logged(answer_flux(lambda n: ['x'] * (n - 2)), '(record is too long|10000 columns)')],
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
                  page_responders],
    'open alerts': [open_many_alerts],
    "one alert's sources and destinations": [share_alert, notify_many_handlers],
    "one alert's schedules": [page_schedules],
    'waiting on a member': [constant('src/protocol/replicated_log/commands.c', 'COMMANDS_MAX'),
                            pile_up_events],
    'dead letters of a member': [refuse_deliveries],

    'a cluster': [
        constant('src/base/daemon/members.h', 'KAP_MEMBERS_MAX'), constant('src/protocol/catalog/catalog.h', 'KAP_CATALOG_ENTRIES'),
        fill(post(API + '/alerts/silences', lambda i: {'topic': f'muted{i}', 'duration': '1h'})),
        fill(post(API + '/config/httppost', lambda i: {'add': {'endpoint': f'e{i}', 'url': 'http://localhost'}})),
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
                 refused(define_task(lambda n: "var a = ['x']\nstream|from()", make_nested_lists))],
    'a lambda': [refused(define_lambda(lambda n: '"v"' + ' OR "v"' * n), margin=10), refused(define_task(make_large_lambda), margin=3000),
                 refused(define_lambda(lambda n: f'"v" =~ /{"x" * n}/')), logged(replace_string)],
    'a template': [
        refused(define_task(lambda n: "var a = ''\nstream|from()|alert().message(a)", make_long_var, 'enabled')),
        refused(define_task(make_nested_template, status='enabled'), margin=1),
        logged(render_template(lambda n: '{{.Fields.s}}' * (n // 4096) + 'x' * (n % 4096))), logged(render_template(make_steps))],
    'an InfluxQL query': [refused(define_query(lambda n: 'SELECT v FROM other.autogen.m'.ljust(n))),
                          refused(define_query(lambda n: f'SELECT v{" + v" * n} FROM other.autogen.m'), 'too many operators'),
                          refused(define_query(lambda n: f'SELECT {"(" * n}v{")" * n} FROM other.autogen.m'), 'too deeply', margin=2)],

    '`kapacitor.conf`': [refused(read_config(make_comments)), refused(read_config(lambda n: 'a = ' + '[' * n + ']' * n)),
                         refused(read_config(lambda n: ''.join(f'[[httppost]]\nendpoint = "e{i}"\nurl = "http://localhost"\n' for i in range(n))))],
    'other files': [refused(read_handler(lambda n: HANDLER + make_comments(n - len(HANDLER)))),
                    heavy(refused(run_task_test)),
                    logged(load_handler)],
    'YAML or JSON in them': [
        heavy(refused(read_yaml(lambda n: '[' * (n - 1) + '1' + ']' * (n - 1)))),
        heavy(refused(read_yaml(lambda n: '[' + '1,' * (n - 3) + ']'))),
        heavy(refused(read_yaml(make_aliases)))],
    '`sideload`': [
        heavy(refused(sideload(lambda n: {'a.yml': 'v: 1\n' + make_comments(n - 5)}))),
        heavy(refused(sideload(lambda n: {f'{i}.yml': 'v: 1' for i in range(n)}))),
        heavy(refused(sideload(lambda n: {'a/' * n + 'a.yml': 'v: 1'})))],
    '`kapacitor convert`': [
        heavy(refused(convert(make_routes))),
        heavy(refused(convert(make_secret), '16 MiB'))],
    'a recording': [
        heavy(refused(replay('stream|from()', write_long_line), margin=1024, excess=128 << 10)),
        heavy(refused(replay("batch|query('SELECT v FROM d.r.m').period(1m).every(1m)", write_large_batch)))],
    'a calendar': [
        read_calendar(make_long_calendar, '16 MiB'),
        read_calendar(lambda n: make_calendar(make_event(0) + 'X-A:x\n' * (n - 8))),
        read_calendar(lambda n: make_past_series(20, n), margin=200_000)],
    'its entries': [
        read_calendar(lambda n: make_calendar(repeat_each_minute(0, n))),
        read_calendar(lambda n: make_past_series(1, n), margin=20_000, on_call_beyond=1),
        read_calendar(lambda n: make_calendar(''.join(make_event(name, name) for name in name_many(n))), on_call_beyond=16)],
}
