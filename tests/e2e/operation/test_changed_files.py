"""The server notices changed certificates, secrets and definitions, keeps its state if they are bad or incomplete, and serves /-/reload."""
import pathlib
import shutil
import ssl
import sys
import tempfile
import unittest

from cluster import Cluster, Sink, self_signed, wait_equal, wait_for
from endpoint import Endpoint
from volumes import publish

BUILD = pathlib.Path(sys.argv[1]).resolve()
NOTICE_S = 40  # The server needs two of its checks, which are 5 s apart.


def make_task(limit):
    return f'''dbrp "machine"."autogen"\nstream|from().groupBy('host')|alert().crit(lambda: "v" > {limit}).topic('t')\n'''


class Scene(unittest.TestCase):
    tests_per_part = 1

    def setUp(self):
        self.server = self.enterContext(Cluster(BUILD, ('server',))).members[0]
        self.folder = self.server.folder / 'files'
        self.folder.mkdir()
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        self.hosts = 0

    def edit_config(self, old, new):
        text = self.server.config.read_text()
        self.assertIn(old, text)
        self.server.config.write_text(text.replace(old, new))

    def wait_for_problems(self, *expected):
        def list_problems():
            return {p['subject'] for p in self.server.get('/cluster/status')['problem-list'] if p['name'] == 'LoadFails'}
        wait_for(f'the problems {expected}', lambda: list_problems() == set(expected), NOTICE_S, every=0.5)

    def check_that_an_outage_pages(self):
        self.hosts += 1
        self.server.write(f'm,host=h{self.hosts} v=100')
        wait_for('the page', lambda: any(d.event['id'] == f'm:host=h{self.hosts}' for d in self.sink.all()))

    def reload(self):
        return self.server.request('POST', '/-/reload', timeout=60)


class Secrets(Scene):
    def test_a_certificate_is_taken_when_its_key_fits(self):
        def make_pair():
            with tempfile.TemporaryDirectory() as folder:
                return dict(zip(('tls.crt', 'tls.key'), (file.read_text() for file in self_signed(folder))))

        def read_certificate():
            return ssl.get_server_certificate(('127.0.0.1', self.server.http))
        first, second = make_pair(), make_pair()
        publish(self.folder, first)
        self.edit_config('[http]', f'[http]\nhttps-enabled = true\nhttps-certificate = "{self.folder}/tls.crt"\n'
                                   f'https-private-key = "{self.folder}/tls.key"')
        self.server.tls = ssl._create_unverified_context()
        self.server.start()
        publish(self.folder, first | {'tls.crt': second['tls.crt']})
        self.wait_for_problems('HTTPS certificate')
        self.assertEqual(read_certificate(), first['tls.crt'])
        publish(self.folder, second)
        self.wait_for_problems()
        self.assertEqual(read_certificate(), second['tls.crt'])

    def test_a_secret_is_taken_unless_it_has_become_empty(self):
        secret, keys = self.folder / 'headers', []
        hook = Endpoint(lambda request: keys.append(request.headers['X-Key']) or self.sink.receive(request))
        self.addCleanup(hook.close)
        secret.write_text('X-Key: first\n')
        self.server.write_config(f'[[httppost]]\nendpoint = "pager"\nurl = "{hook.url}"\nheaders-file = "{secret}"\nheaders = {{A = "1"}}\n')
        self.server.start().post('/alerts/topics/t/handlers', {'id': 'page', 'kind': 'post', 'options': {'endpoint': 'pager'}})
        self.server.define('cpu', make_task(90).split('\n')[1])
        secret.write_text('\n')
        self.wait_for_problems('configuration')
        self.check_that_an_outage_pages()
        secret.write_text('X-Key: second\n')
        self.wait_for_problems()
        self.check_that_an_outage_pages()
        self.assertEqual(keys, ['first', 'second'])


class LoadDirectory(Scene):
    def setUp(self):
        super().setUp()
        self.edit_config('[load]\n  enabled = false', f'[load]\nenabled = true\ndir = "{self.folder}"')
        self.files = {'tasks/cpu.tick': make_task(90), 'tasks/idle.tick': make_task(1000),
                      'handlers/page.yaml': f'{{id: page, topic: t, kind: post, options: {{url: "{self.sink.url}"}}}}'}

    def write(self, files):
        for name, text in files.items():
            (self.folder / name).parent.mkdir(exist_ok=True)
            (self.folder / name).write_text(text)

    def wait_for_tasks(self, **expected):
        wait_equal('the tasks', lambda: {t['id']: t['status'] for t in self.server.get('/tasks')['tasks']}, expected, NOTICE_S)

    def test_a_new_server_is_ready_only_with_the_definitions_of_its_files(self):
        def ping():
            statuses.add(self.server.request('POST', '/kapacitor/v1/alerts/ping/job')[0])
            return self.server.request('GET', '/ready')[0] == 200
        statuses = set()
        self.write(self.files | {f'tasks/t{i}.tick': make_task(1000) for i in range(50)} | {'heartbeats/job.yaml': '{interval: 1h, topic: t}'})
        self.server.start(wait=False)
        wait_for('the server responds', self.server.answers, every=.005)
        wait_for('the server is ready', ping, 60, every=.005)
        self.assertEqual(len(self.server.get('/tasks')['tasks']), 52)
        self.assertLessEqual(statuses, {204, 503})

    def test_a_half_copied_directory_deletes_nothing_until_a_reload_is_requested(self):
        self.write(self.files)
        self.server.start()
        self.wait_for_tasks(cpu='enabled', idle='enabled')
        shutil.rmtree(self.folder / 'tasks')
        self.write({'handlers/page.yaml': '', 'tasks/cpu.tick': ''})
        self.wait_for_problems('list of loaded files', 'load directory')
        self.wait_for_tasks(cpu='enabled', idle='enabled')
        self.check_that_an_outage_pages()
        del self.files['tasks/idle.tick']
        self.write(self.files)
        self.assertEqual(self.reload(), (200, ''))
        self.assertEqual([t['id'] for t in self.server.get('/tasks')['tasks']], ['cpu'])
        self.wait_for_problems()
        self.check_that_an_outage_pages()

    def test_a_volume_of_kubernetes_is_followed_and_a_disabled_task_stays_so(self):
        publish(self.folder, self.files | {'tasks/old.tick': make_task(1000), 'tasks/cpu.tick': make_task(1000)})
        self.server.start()
        self.wait_for_tasks(cpu='enabled', idle='enabled', old='enabled')
        self.server.client('kapacitor', 'disable', 'idle')
        publish(self.folder, self.files | {'tasks/new.tick': make_task(1000)})
        self.wait_for_tasks(cpu='enabled', idle='disabled', new='enabled')
        self.check_that_an_outage_pages()
        self.wait_for_problems()

    def test_a_secret_outside_the_directory_is_followed(self):
        secret = self.server.folder / 'url'
        secret.write_text(f'{self.sink.url}/former')
        self.write(self.files | {'handlers/page.yaml': f'{{id: page, topic: t, kind: post, options: {{url: {{secret-file: "{secret}"}}}}}}'})
        self.server.start()
        self.wait_for_tasks(cpu='enabled', idle='enabled')
        secret.write_text(f'{self.sink.url}/present')
        wait_equal('the URL', lambda: self.server.get('/alerts/topics/t/handlers/page')['options']['url'], f'{self.sink.url}/present', NOTICE_S)

    def test_the_response_to_a_reload_has_its_result(self):
        self.write(self.files)
        self.server.start()
        self.write({'tasks/cpu.tick': 'stream|nonsense('})
        self.assertRegex(str(self.reload()), '500.*failed to reload config: the load directory')
        self.write(self.files)
        self.edit_config('[logging]', '[logging')
        self.assertRegex(str(self.reload()), '500.*failed to reload config: the configuration')
        self.check_that_an_outage_pages()
        self.edit_config('[logging', '[logging]')
        self.wait_for_problems()
        self.assertEqual(self.reload()[0], 200)
        self.server.post('/users', {'name': 'ann', 'password': 'password-of-ann', 'type': 'admin'})
        self.assertEqual(self.reload()[0], 401)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
