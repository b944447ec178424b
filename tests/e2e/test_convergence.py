#!/usr/bin/env python3
"""After `kapacitor apply` or a reload of the load directory, each definition is what a new server would make of its file.

usage: test_convergence.py DEBUG_BUILD [RELEASE_BUILD]
"""
import http.server
import json
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import threading
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SEED, SOAK, Cluster, Member, make_random, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
DBRP = 'dbrp "d"."autogen"\n'
ALERT = 'stream|from().measurement(\'m\')|alert().crit(lambda: "v" > {}).topic(\'ops\')\n'
TEMPLATE = 'var crit = 90\n' + ALERT.format('crit')
FROM_TEMPLATE = {'template-id': 'high', 'dbrps': [{'db': 'd', 'rp': 'autogen'}]}
VARS = {'vars': {'crit': {'type': 'int', 'value': 99}}}
LOG = {'kind': 'log', 'options': {'path': '/dev/null'}}
# This script is valid, but its task cannot start on a server without a [[prometheus]] section.
CANNOT_START = "batch|queryProm('up')|log()\n"
RULES = 'groups:\n- name: node\n  rules:\n  - {alert: Down, expr: up == 0}\n  - {alert: Up, expr: up == 1}\n'


def write_files(folder, files):
    """Makes `files` the content of the folder. As in a Git checkout, there are no empty subfolders."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content if isinstance(content, str) else json.dumps(content))


def fetch_definitions(server):
    """Returns all definitions of the server by kind and ID. They are read with the API, independently of the client."""
    found = {}
    for kind, keys in ('templates', 'type script'), ('tasks', 'type script template-id dbrps vars status file'):
        for one in server.get(f'/{kind}?script-format=raw&' + '&'.join(f'fields={key}' for key in keys.split()))[kind]:
            found[kind, one['id']] = {key: one.get(key) or None for key in keys.split()}
    for topic in server.get('/alerts/topics')['topics']:
        for one in server.get(f'/alerts/topics/{topic["id"]}/handlers')['handlers']:
            found['handlers', f'{topic["id"]}/{one["id"]}'] = one
    for one in server.get('/alerts/inhibitions')['inhibitions']:
        found['inhibitions', one['id']] = {key: one.get(key) for key in ('source', 'target', 'equal')}
    for one in server.get('/alerts/silences')['silences']:
        found['silences', one['id']] = {key: one.get(key) for key in ('topic', 'tags', 'windows', 'zone', 'comment')}
    for kind in 'people', 'schedules':
        for one in server.get('/oncall')[kind]:
            found[kind, one['id']] = server.get(f'/oncall/{kind}/{one["id"]}')
    for one in server.get('/users')['users']:
        found['users', one['name']] = one
    for section in 'slack', 'httppost':
        for one in server.get(f'/config/{section}')['elements']:
            found['config', f'{section}@{one["link"]["href"].split("/")[-1]}'.rstrip('@')] = one['options']
    return found


def enable_load_directory(server, folder):
    server.config.write_text(server.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{folder}"'))


def await_load(server, trigger):
    """Calls trigger(), and waits until the server has written the manifest, which is the last step of a load."""
    manifest = server.folder / 'data/load.json'
    before = manifest.stat().st_mtime_ns if manifest.exists() else None
    trigger()
    wait_for('the directory is loaded', lambda: manifest.exists() and manifest.stat().st_mtime_ns != before)


class Apply(unittest.TestCase):
    def setUp(self):
        cluster = Cluster(BUILD, ('single',))
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.start()
        self.server, = cluster.members
        self.dir = cluster.folder / 'site'

    def run_client(self, *args, code=0, url=None):
        url = url or self.server.url.replace('//', f'//{self.server.login}@' if self.server.login else '//')
        done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', url, *args], capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def apply(self, files, *flags, **expected):
        write_files(self.dir, files)
        done = self.run_client('apply', *flags, self.dir, **expected)
        return done.stdout + done.stderr

    def list_ids(self):
        return sorted(name for kind, name in fetch_definitions(self.server) if kind != 'config')

    def test_prune_all_needs_no_folder_but_a_definition(self):
        task = {'tasks/a.tick': DBRP + ALERT.format(1)}
        self.apply({**task, 'tasks/old.tick': DBRP + ALERT.format(2), 'handlers/h.yaml': {'topic': 'ops', 'id': 'pager', **LOG},
                    'people/ann.yaml': {'contacts': [LOG]}})
        moved = {**task, 'tasks/archive/old.tick': DBRP + ALERT.format(2)}
        self.assertIn('? handler ops/pager', self.apply(moved, '-prune', code=3))
        for files in {}, {'tasks/.gitkeep': ''}, {'tasks/archive/a.tick': ''}, {'tasks/a.tick': 'nonsense'}:
            self.assertIn('it has no valid definition', self.apply(files, '-prune-all', code=3))
        self.assertIn('2 to be removed', self.apply(moved, '-prune-all', '-plan'))
        self.assertEqual(self.list_ids(), ['a', 'ann', 'old', 'ops/pager'])
        self.assertIn('subfolders are not read', self.apply(moved, '-prune-all'))
        self.assertEqual(self.list_ids(), ['a', 'ann'])

    def test_an_unknown_key_removes_nothing_from_a_task(self):
        template, task = {'templates/high.tick': TEMPLATE}, {**FROM_TEMPLATE, **VARS}
        self.assertIn('a.yaml: warning: unknown member "owner"', self.apply({**template, 'tasks/a.yaml': {**task, 'owner': 'ann'}}))
        before = fetch_definitions(self.server)
        for key, typo, loss in ('vars', 'var', 'vars'), ('template-id', 'templateid', 'template'), ('dbrps', 'dbrp', 'databases'):
            wrong = {typo if name == key else name: value for name, value in {**task, 'script': TEMPLATE}.items()}
            for flags in ['-plan'], []:
                output = self.apply({**template, 'tasks/a.yaml': wrong}, *flags, code=3)
                self.assertRegex(output, f'a.yaml: the file would remove the task\'s {loss}, .*"{typo}", did you mean "{key}"')
                self.assertIn('1 failed', output)
                self.assertEqual(fetch_definitions(self.server), before)
        self.assertIn('1 changed', self.apply({**template, 'tasks/a.yaml': {**task, 'status': 'disabled', 'owner': 'ann'}}))
        self.assertIn('1 changed', self.apply({**template, 'tasks/a.yaml': {**FROM_TEMPLATE, 'Vars': VARS['vars']}}))
        self.assertEqual(fetch_definitions(self.server), before)

    def test_an_unknown_key_in_the_load_directory_removes_nothing_from_a_task(self):
        template = {'templates/high.tick': TEMPLATE}
        write_files(self.dir, {**template, 'tasks/a.yaml': {**FROM_TEMPLATE, **VARS, 'owner': 'ann'}})
        self.assertEqual(self.server.stop(), 0)
        enable_load_directory(self.server, self.dir)
        await_load(self.server, self.server.start)
        self.assertRegex(self.server.log.read_text(), 'a.yaml.*unknown member .*owner')
        write_files(self.dir, {**template, 'tasks/a.yaml': {**FROM_TEMPLATE, 'var': VARS['vars']}})
        await_load(self.server, lambda: self.server.process.send_signal(signal.SIGHUP))
        self.assertRegex(self.server.log.read_text(), "a.yaml.*would remove the task's var")
        self.assertEqual(self.server.get('/tasks/a')['vars']['crit']['value'], 99)

    def test_a_file_that_is_not_read_is_named(self):
        script = DBRP + ALERT.format(1)
        unread, ignored = ['rare.tick.txt', 'rare.tik'], ['README', 'README.md', '.gitkeep', 'a.tick~', 'a.tick.bak', 'a.tick.orig']
        files = {'handlers/h.yaml': {'topic': 'ops', 'id': 'pager', **LOG}, **{f'tasks/{name}': script for name in ('a.tick', *unread, *ignored)}}
        applied, checked = self.apply(files, '-prune'), self.run_client('check', '-strict', self.dir)
        for output in applied, checked.stdout + checked.stderr:
            self.assertEqual(sorted(re.findall(r'tasks/(\S+): warning: it is not read', output)), unread, output)

    def test_prune_all_refuses_a_misnamed_folder(self):
        handler, script = {'handlers/h.yaml': {'topic': 'ops', 'id': 'pager', **LOG}}, DBRP + ALERT.format(1)
        self.apply({**handler, 'tasks/a.tick': script})
        for folder in 'Tasks', 'task':
            files = {**handler, f'{folder}/a.tick': script}
            self.assertIn('the folder must be named tasks. Nothing is changed', self.apply(files, '-prune-all', code=3))
            self.assertIn('warning: it is not read', self.apply(files, '-prune'))
            self.assertEqual(self.list_ids(), ['a', 'ops/pager'])

    def test_prune_all_keeps_a_template_that_a_task_file_uses(self):
        own = {'tasks/own.tick': DBRP + ALERT.format(1)}
        self.apply({**own, 'tasks/a.yaml': FROM_TEMPLATE, 'templates/high.tick': TEMPLATE, 'templates/unused.tick': TEMPLATE})
        for content, flags in (FROM_TEMPLATE, ['-plan']), (FROM_TEMPLATE, []), ('{', []):
            self.assertRegex(self.apply({**own, 'tasks/a.yaml': content}, '-prune-all', *flags, code=3), '! template high: .*a.yaml uses it')
        self.assertEqual(self.list_ids(), ['a', 'high', 'own'])
        self.apply(own, '-prune-all')
        self.assertEqual(self.list_ids(), ['own'])

    def test_the_handlers_of_a_broken_file_are_not_reported_as_missing(self):
        self.apply({'tasks/old.tick': DBRP + ALERT.format(1), 'handlers/h.yaml': {'topic': 'ops', 'id': 'pager', **LOG}})
        output = self.apply({'handlers/h.yaml': '{'}, code=3)
        self.assertNotIn('ops/pager', output)
        self.assertNotIn('-prune removes them', output)
        self.assertIn('1 not in the directory: nothing can be pruned', output)

    def test_the_error_of_a_duplicate_names_both_files(self):
        script = DBRP + ALERT.format(1)
        self.assertIn(f'a.yaml: another file defines the same task: {self.dir}/tasks/a.tick',
                      self.apply({'tasks/a.tick': script, 'tasks/a.yaml': {'script': script}}, code=3))

    def test_a_failed_file_stores_nothing_and_fails_again(self):
        handler = {'topic': 'ops', 'id': 'a', **LOG}
        files = {'tasks/own.tick': DBRP + ALERT.format(1), 'templates/high.tick': TEMPLATE, 'tasks/made.yaml': FROM_TEMPLATE,
                 'handlers/h.yaml': handler}
        self.apply(files)
        before = fetch_definitions(self.server)
        changed = json.dumps({**handler, 'match': 'changed() == TRUE'}) + '\n---\n' + json.dumps({**handler, 'id': 'b'}) + '\n---\n'
        edits = [('rules/node.yaml', RULES), ('tasks/new.tick', CANNOT_START), ('tasks/own.tick', CANNOT_START),
                 ('templates/high.tick', 'var crit int\n' + ALERT.format('crit')),
                 ('handlers/h.yaml', changed + json.dumps({'topic': 'ops', 'id': 'c', 'kind': 'slak'})),
                 ('handlers/h.yaml', changed + json.dumps({'topic': 'ops', 'id': 'c', 'kind': 'post', 'options': {'endpoint': 'none'}}))]
        for name, content in edits:
            for attempt in range(2):
                with self.subTest(name, content=content, attempt=attempt):
                    self.assertIn('0 added, 0 changed, 0 removed', self.apply({**files, name: content}, code=3))
                    self.assertEqual(fetch_definitions(self.server), before)
                    self.assertEqual(sorted(self.server.running()), ['made', 'own'])

    def test_a_task_keeps_its_state_if_its_file_is_unchanged_or_fails(self):
        window = DBRP + "stream|from().measurement('m')|window().periodCount(3).everyCount(3)|sum('v')|httpOut('sum')\n"
        self.apply({'tasks/sum.tick': window})
        self.server.write('m v=1 1', db='d')
        before = self.server.get('/tasks/sum')['modified']
        self.assertIn('1 unchanged', self.apply({'tasks/sum.tick': window}, '-prune-all'))
        self.assertEqual(self.server.get('/tasks/sum')['modified'], before)
        self.server.write('m v=2 2', db='d')
        self.apply({'tasks/sum.tick': CANNOT_START}, code=3)
        self.server.write('m v=4 3', db='d')
        series = wait_for('the sum of the window', lambda: self.server.get('/tasks/sum/sum').get('series'))
        self.assertEqual(series[0]['values'][0][1], 7)

    def test_only_a_replacement_removes_what_it_omits(self):
        files = {'templates/high.tick': TEMPLATE, 'tasks/a.yaml': {**FROM_TEMPLATE, **VARS}}
        self.apply(files)
        self.assertEqual(self.server.request('PATCH', '/kapacitor/v1/tasks/a', FROM_TEMPLATE)[0], 200)
        self.assertEqual(self.server.get('/tasks/a')['vars']['crit']['value'], 99)
        self.assertIn('1 changed', self.apply({**files, 'tasks/a.yaml': FROM_TEMPLATE}))
        self.assertFalse(self.server.get('/tasks/a')['vars'])

    def test_a_server_that_cannot_replace_a_task_makes_apply_fail(self):
        server = self.server

        class OldServer(http.server.BaseHTTPRequestHandler):
            """Ignores the member "replace", as Kapacitor 1.x does."""
            def forward(self):
                body = json.loads(self.rfile.read(int(self.headers.get('Content-Length', 0))) or '{}')
                body.pop('replace', None)
                status, response = server.request(self.command, self.path, body or None)
                self.send_response(status)
                self.end_headers()
                self.wfile.write(response.encode())

            do_GET = do_POST = do_PATCH = forward

            def log_message(self, *args):
                pass

        proxy = http.server.ThreadingHTTPServer(('127.0.0.1', 0), OldServer)
        self.addCleanup(proxy.server_close)
        self.addCleanup(proxy.shutdown)
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        url, template = f'http://127.0.0.1:{proxy.server_port}', {'templates/high.tick': TEMPLATE}
        self.apply({**template, 'tasks/a.yaml': FROM_TEMPLATE}, url=url)
        self.assertIn('1 changed', self.apply({**template, 'tasks/a.yaml': {**FROM_TEMPLATE, **VARS}}, url=url))
        before = fetch_definitions(server)
        for task in {'tasks/a.yaml': FROM_TEMPLATE}, {'tasks/a.tick': DBRP + ALERT.format(1)}:
            self.assertIn('upgrade the server', self.apply({**template, **task}, url=url, code=3))
            self.assertEqual(fetch_definitions(server), before)

    def test_only_prune_all_removes_a_person_whom_a_schedule_names(self):
        files = {'people/ben.yaml': {'contacts': [LOG]}, 'schedules/db.yaml': {'rotations': [{'people': ['ann']}]}}
        self.apply({**files, 'people/ann.yaml': {'contacts': [LOG]}})
        for flags in ['-plan'], []:
            self.assertRegex(self.apply(files, '-prune', *flags, code=3), '(?s)ann cannot be removed while named by schedule db.*apply -prune-all')
        for flags in ['-plan'], []:
            self.assertEqual(self.list_ids(), ['ann', 'ben', 'db'])
            self.assertRegex(self.apply(files, '-prune-all', *flags), '(?s)- person ann.*ann is removed, but still named by schedule db')
        self.assertEqual(self.list_ids(), ['ben', 'db'])

    def test_a_refused_handler_does_not_stop_pruning(self):
        def write_handlers(*handlers):
            return '\n---\n'.join(json.dumps({'topic': 'ops', **handler}) for handler in handlers)

        task, refused = {'tasks/a.tick': DBRP + ALERT.format(1)}, {'id': 'bad', 'kind': 'post', 'options': {'endpoint': 'none'}}
        full = {**task, 'tasks/old.tick': DBRP + ALERT.format(2), 'handlers/h.yaml': write_handlers({'id': 'pager', **LOG})}
        # The last case renames a handler in the file that is refused. The old handler must stay, because the new one is not stored.
        cases = [('{', ['a', 'old', 'ops/pager']), (write_handlers(refused), ['a']),
                 (write_handlers({'id': 'renamed', **LOG}, refused), ['a', 'ops/pager'])]
        for flag in '-prune', '-prune-all':
            for content, expected in cases:
                with self.subTest(flag, content=content):
                    self.apply(full)
                    self.apply({**task, 'handlers/h.yaml': content}, flag, code=3)
                    self.assertEqual(self.list_ids(), expected)

    def test_only_prune_all_resets_what_a_users_file_omits_and_the_last_admin_stays(self):
        def list_rights():
            return [(user['type'], user['permissions']) for user in self.server.get('/users')['users']]

        admin = {'type': 'admin', 'permissions': ['api'], 'password': 'a long secret'}
        self.apply({'users/ann.yaml': admin, 'users/ben.yaml': admin, 'tasks/a.tick': DBRP + ALERT.format(1)})
        self.server.login = 'ben:a long secret'
        emptied = {'users/ann.yaml': {'name': 'ann'}, 'users/ben.yaml': {}, 'tasks/a.tick': DBRP + ALERT.format(1)}
        self.assertIn('"permissions" is not in the file, but keeps its value', self.apply(emptied))
        self.assertEqual(list_rights(), [('admin', ['api'])] * 2)
        self.assertIn('the only admin would become a normal user', self.apply(emptied, '-prune-all', code=3))
        self.assertEqual(list_rights(), [('normal', []), ('admin', ['api'])])
        self.assertIn('0 changed', self.apply({'users/ann.yaml': {}}))

    def test_only_prune_all_removes_the_override_of_an_option(self):
        files = {'tasks/a.tick': DBRP + ALERT.format(1), 'config/slack@ops.yaml': {'channel': '#ops'}}
        self.apply(files)
        before = fetch_definitions(self.server)
        self.assertEqual(self.server.request('POST', '/kapacitor/v1/config/slack/ops', {'set': {'username': 'bot'}})[0], 204)
        for flags in [], ['-prune']:
            self.assertIn('the option "username" is not in the file', self.apply(files, *flags))
        for flags in ['-plan'], []:
            self.assertEqual(self.server.get('/config/slack/ops')['options']['username'], 'bot')
            self.assertIn('username: the override is removed', self.apply(files, '-prune-all', *flags))
        self.assertEqual(fetch_definitions(self.server), before)
        self.assertNotIn('is not in the file', self.apply(files))

    def test_a_script_lists_schedules_and_removes_a_person_before_changing_their_schedule(self):
        for name in 'ann', 'ben':
            self.server.post('/oncall/people', {'id': name, 'contacts': [LOG]})
        self.server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}]})
        self.assertRegex(self.run_client('oncall', 'remove', 'person', 'ann', code=3).stderr,
                         '(?s)ann cannot be removed while named by schedule db.*oncall delete person -force ann')
        self.assertEqual(self.list_ids(), ['ann', 'ben', 'db'])
        self.assertIn('nobody is notified in place of ann, who is still named by schedule db',
                      self.run_client('oncall', 'remove', 'person', '-force', 'ann').stderr)
        self.assertIn('db: there is no person "ann"', self.run_client('oncall', 'check', code=3).stdout)
        self.server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ben']}]})
        self.run_client('oncall', 'check')
        self.run_client('oncall', 'override', '-to', '2099-01-01', 'db', 'ben')
        listed = self.run_client('oncall', 'list')
        self.assertEqual([line.split()[:2] for line in listed.stdout.splitlines()[1:]], [['db', 'ben']])
        self.assertRegex(listed.stderr, 'Override .*: ben for db')


class RandomSite:
    """A valid directory with all kinds of definitions. Each edit adds, rewrites or removes some of them."""
    NAMES = {'templates': 'pq', 'tasks': 'abcde', 'rules': 'rs', 'handlers': 'ghi', 'inhibitions': 'jk', 'people': 'uv', 'schedules': 'xy',
             'silences': 'mn'}
    # Only `apply` reads these folders, and it never removes a user or an element of the configuration, so their files are only rewritten.
    ACCESS_NAMES = {'users': ('carl', 'dora'), 'config': ('slack', 'slack@ops', 'httppost@pager')}

    def __init__(self, random, has_access_files):
        self.random = random
        self.names = {**self.NAMES, **(self.ACCESS_NAMES if has_access_files else {})}
        self.definitions = {}  # Maps (folder, name) to (extension, content).
        self.templates = {}  # Maps the name of a template to the name of its var, whether that is required, and whether it has a dbrp.
        for folder, names in self.names.items():
            for name in names:
                self.rewrite(folder, name)

    def pick_some(self, fields):
        return {key: value for key, value in fields.items() if self.random.random() < 0.5}

    def shuffle_some(self, values):
        return self.random.sample(values, self.random.randint(1, len(values)))

    def make_script(self, limit, has_dbrp):
        source = self.random.choice(('stream|from()', 'stream|from()', "batch|queryProm('up').every(1h)"))
        return f'dbrp "{self.random.choice("de")}"."autogen"\n' * has_dbrp + f'{source}|alert().crit(lambda: "v" > {limit}).topic(\'t\')\n'

    def make_templates(self, name):
        var, is_required, has_dbrp = self.templates[name] = self.random.choice('vw'), self.random.random() < 0.5, self.random.random() < 0.5
        return 'tick', f'var {var} {"int" if is_required else "= 9"}\n' + self.make_script(var, has_dbrp)

    def make_tasks(self, name):
        template = self.random.choice((None, *self.templates))
        if not template and self.random.random() < 0.5:
            return 'tick', 'var v = 9\n' + self.make_script('v', True)
        var, is_required, has_dbrp = self.templates.get(template, ('v', False, self.random.random() < 0.5))
        task = {'template-id': template} if template else {'script': 'var v = 9\n' + self.make_script('v', has_dbrp)}
        if is_required or self.random.random() < 0.5:
            task['vars'] = {var: {'type': 'int', 'value': self.random.randrange(3)}}
        if not has_dbrp:
            task['dbrps'] = [{'db': db, 'rp': 'autogen'} for db in sorted(self.shuffle_some('de'))]
        return self.random.choice(('yaml', 'json')), {**task, **self.pick_some({'status': 'disabled'})}

    def make_rules(self, name):
        rules = [{'alert': alert, 'expr': f'up == {self.random.randrange(2)}', **self.pick_some({'for': '5m', 'labels': {'team': 'db'}})}
                 for alert in self.shuffle_some(('Down', 'Slow'))]
        return 'yml', {'groups': [{'name': 'g', 'interval': '1h', 'rules': rules}]}

    def make_handlers(self, name):
        settings = {'match': 'level() == CRITICAL', 'deliver': 'incident', 'always-end': self.random.random() < 0.5, 'repeat': '4h',
                    'ignore-silences': True, 'hours': 'sat 09:00-17:00', 'title': '{{ .Status }}'}
        return 'yaml', '\n---\n'.join(json.dumps({'topic': topic, 'id': name, **LOG, **self.pick_some(settings)})
                                      for topic in self.shuffle_some(('t', 'ops')))

    def make_inhibitions(self, name):
        return 'yaml', {'source': ['alertname=Down'], 'target': [f'team={self.random.choice("ab")}'], **self.pick_some({'equal': ['host']})}

    def make_people(self, name):
        return 'yaml', {'contacts': self.shuffle_some([LOG, {'kind': 'log', 'options': {'path': '/dev/zero'}}])}

    def make_schedules(self, name):
        rotations = [{'people': ['ann']}, {'people': ['ben']}]
        return 'yaml', {'rotations': self.shuffle_some(rotations), **self.pick_some({'zone': 'Europe/Berlin'})}

    def make_silences(self, name):
        return 'yaml', {'topic': 't', 'windows': f'{self.random.choice(("sat", "sun"))} 02:00-04:00',
                        **self.pick_some({'tags': {'host': 'a'}, 'zone': 'Europe/Berlin', 'comment': 'backup'})}

    def make_users(self, name):
        permissions = self.shuffle_some(('api', 'write_points', 'config_api'))
        return 'yaml', {'password': 'a long secret', **self.pick_some({'type': 'admin', 'permissions': permissions})}

    def make_config(self, name):
        if name.startswith('httppost'):
            return 'yaml', {'url': 'http://127.0.0.1:1/', **self.pick_some({'headers': {self.random.choice('AB'): '1'}, 'alert-template': '{{ .ID }}'})}
        return 'yaml', self.pick_some({'channel': self.random.choice(('#a', '#b')), 'username': 'bot', 'url': 'http://127.0.0.1:1/', 'global': True})

    def rewrite(self, folder, name):
        self.definitions[folder, name] = getattr(self, 'make_' + folder)(name)

    def edit(self):
        templates_before = dict(self.templates)
        for folder, names in self.names.items():
            removes_all = self.random.random() < 0.1
            for name in names:
                if folder in self.NAMES and (removes_all or self.random.random() < 0.15):
                    self.definitions.pop((folder, name), None)
                    if folder == 'templates':
                        self.templates.pop(name, None)
                    continue
                content = self.definitions.get((folder, name), (None, None))[1]
                template = content.get('template-id') if isinstance(content, dict) else None
                if self.random.random() < 0.5 or templates_before.get(template) != self.templates.get(template):
                    self.rewrite(folder, name)

    def list_files(self):
        files = {f'{folder}/{name}.{extension}': content for (folder, name), (extension, content) in self.definitions.items()}
        if 'users' in self.names:
            files['users/admin.yaml'] = {'type': 'admin', 'password': 'a long secret'}
        return {**files, 'people/ann.yaml': {'contacts': [LOG]}, 'people/ben.yaml': {'contacts': [LOG]}, 'schedules/.gitkeep': ''}


class RandomEdits(unittest.TestCase):
    """Compares a server that has seen each version of a directory with a new one that has seen only the last."""
    ROUNDS = 100 if SOAK else 6
    maxDiff = None

    def check_edits(self, start, update, has_access_files=False):
        site = RandomSite(make_random(), has_access_files)
        with Cluster(BUILD, ()) as cluster:
            folder = cluster.folder / 'site'

            def start_server(name):
                # The server stands in for Prometheus itself. Its queries fail, which does not concern the definitions.
                server = Member(BUILD, cluster.folder, name)
                server.write_config(f'[[prometheus]]\n  name = "main"\n  urls = ["{server.url}"]\n')
                cluster.members.append(server)
                start(server, folder)
                return server

            write_files(folder, site.list_files())
            old = start_server('old')
            for number in range(self.ROUNDS):
                site.edit()
                write_files(folder, site.list_files())
                update(old, folder)
                new = start_server(f'new{number}')
                said = f'round {number} of KAP_SEED={SEED}'
                expected = fetch_definitions(new)
                self.assertLessEqual({key for key in site.definitions if key[0] not in ('rules', 'handlers')}, set(expected), said)
                self.assertEqual(fetch_definitions(old), expected, said)
                self.assertEqual(new.stop(), 0, said)
                cluster.members.remove(new)
                modified = old.get('/tasks?fields=modified')
                update(old, folder)
                self.assertEqual(old.get('/tasks?fields=modified'), modified, said)

    def test_apply(self):
        def update(server, folder):
            server.client('kapacitor', 'apply', '-prune-all', folder)
            self.assertIn('0 to be added, 0 to be changed, 0 to be removed', server.client('kapacitor', 'apply', '-prune-all', '-plan', folder)[1])

        def start(server, folder):
            server.start().client('kapacitor', 'apply', folder)
            server.login = 'admin:a long secret'

        self.check_edits(start, update, has_access_files=True)

    def test_load_directory(self):
        def start(server, folder):
            enable_load_directory(server, folder)
            await_load(server, server.start)

        def update(server, folder):
            await_load(server, lambda: server.process.send_signal(signal.SIGHUP))
            self.assertNotIn('cannot load file', server.log.read_text())

        self.check_edits(start, update)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1], verbosity=2)
