"""A directory of definitions with a server that has logins, for the tests of `apply` in a pipeline."""
import base64
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from cluster import Cluster
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
PASSWORD = 'a-long-password'
SCHEDULE = "{rotations: [{people: [ann], change: 'mon 09:00', from: 2020-01-06}]}"


class GitSite(unittest.TestCase):
    """The users are the admin root, and reader, who has `read_api`. `received` has the path and the body of each notification."""

    def start(self, config=''):
        self.server, = self.enterContext(Cluster(BUILD, ('a',), '[auth]\nbcrypt-cost = 4\n[alert]\nsingle-messages = 0\n' + config)).start().members
        self.server.post('/users', {'name': 'reader', 'password': PASSWORD, 'permissions': ['read_api']})
        self.server.post('/users', {'name': 'root', 'password': PASSWORD, 'type': 'admin'})
        self.server.login = f'root:{PASSWORD}'

    def setUp(self):
        self.received, self.secrets = [], {}
        self.mock = Endpoint(lambda request: self.received.append((request.path, request.body.decode())) or (200, b'ok'))
        self.addCleanup(self.mock.close)
        self.site = self.make_folder()

    def make_folder(self):
        return pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, files, site=None):
        """None deletes a file. URL/ stands for the address of the mock."""
        for name, text in files.items():
            path = (site or self.site) / name
            path.parent.mkdir(exist_ok=True)
            if text is None:
                path.unlink()
            else:
                path.write_text(text.replace('URL/', self.mock.url))

    def run_client(self, *args, user='root', code=0):
        """Only root has the secrets in the environment. The user None stands for a command without a server."""
        login = ['-url', self.server.url.replace('//', f'//{user}:{PASSWORD}@')] if user else []
        done = subprocess.run([BUILD / 'cmd' / 'kapacitor', *login, *args], capture_output=True, text=True, timeout=120, check=False,
                              env=os.environ | (self.secrets if user == 'root' else {}))
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def apply(self, *flags, site=None, **options):
        return self.run_client('apply', *flags, site or self.site, **options)

    def list_changes(self, *flags, **options):
        """Returns the report of `apply` as a set of texts such as 'changed task cpu'."""
        return {'{change} {kind} {id}'.format(**change) for change in json.loads(self.apply('-json', *flags, **options).stdout)['changes']}

    def request_as(self, login, method, path, body=None):
        return self.server.request(method, '/kapacitor/v1' + path, body, {'Authorization': 'Basic ' + base64.b64encode(login.encode()).decode()})

    def post_alert(self, name, **labels):
        self.assertEqual(self.server.request('POST', '/api/v2/alerts', [{'labels': {'alertname': name, **labels}}])[0], 200)

    def list_paths(self, text):
        """Returns the paths of the notifications that contain the text."""
        return [path for path, body in list(self.received) if text in body]
