#!/usr/bin/env python3
"""Which tags can mention a person or a group in a chat, and that none can mention a whole channel.

usage: test_mentions.py BUILD
"""
import json
import pathlib
import sys
import tarfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE))
from cluster import Cluster, wait_equal, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
NOTIFY = '[alert]\nmentions-in-data = "notify"\n'


class Mentions(unittest.TestCase):
    def start_server(self, config='', archive=None):
        self.posts = []
        chat = Endpoint(lambda request: self.posts.append(json.loads(request.body)) or (200, b'ok'))
        self.addCleanup(chat.close)
        config += ''.join(f'[{service}]\nenabled = true\nurl = "{chat.url}"\n' for service in ('mattermost', 'slack'))
        self.server, = self.enterContext(Cluster(BUILD, ('server',), config)).members
        if archive:
            with tarfile.open(HERE / archive) as files:
                files.extractall(self.server.folder)
        self.server.start()

    def send_alert(self, owner, message='{{ .Tags.owner }}', nodes='', service='mattermost'):
        """Returns the text in the chat, with "_" for the zero-width space that disables a mention."""
        count = len(self.posts) + 1
        script = f"stream|from().measurement('m{count}'){nodes}|alert().crit(lambda: TRUE).message('{message}').{service}()"
        self.server.post('/tasks', {'id': f'm{count}', 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'script': script})
        wait_for('the task runs', lambda: f'm{count}' in self.server.running())
        self.server.write(f'm{count},host=db1,owner={owner} v=1')
        wait_equal('the number of messages', lambda: len(self.posts), count)
        return (self.posts[-1]['text'] or self.posts[-1]['attachments'][0]['text']).replace('\u200b', '_')

    def test_converted_data_keep_their_mentions_unless_the_key_is_set(self):
        for config, archive, expected in (('', None, '@_dba'), (NOTIFY, None, '@dba'), ('', 'catalog-0.3.0.tar.xz', '@dba'),
                                          ('', 'data-dir-0.4.0.tar.xz', '@dba'),
                                          ('[alert]\nmentions-in-data = "text"\n', 'data-dir-0.4.0.tar.xz', '@_dba')):
            with self.subTest(config=config, archive=archive):
                self.start_server(config, archive)
                self.assertEqual(self.send_alert('@dba'), expected)

    def test_the_label_of_a_posted_alert_can_mention_its_owner(self):
        self.start_server(NOTIFY)
        self.server.post('/alerts/topics/ops/handlers', {'id': 'chat', 'kind': 'mattermost', 'text': '{{ .CommonLabels.owner }}'})
        self.server.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Full', 'topic': 'ops', 'owner': '@dba @all'}}])
        self.assertIn('@dba @\u200ball', wait_for('the message arrives', lambda: self.posts)[0]['text'])

    def test_the_files_of_a_new_site_can_mention_a_person_but_its_writers_cannot(self):
        self.start_server()
        owners = self.server.folder / 'owners'
        owners.mkdir()
        (owners / 'db1.yml').write_text("team: '@dba @here'\n")
        sideload = "|sideload().source('file://%s').order('{{ .host }}.yml').tag('team', '')" % owners
        message = '{{ .Tags.team }} {{ .Tags.owner }}'
        self.assertEqual(self.send_alert('@db', message, sideload), '@dba @_here @_db')
        self.assertEqual(self.send_alert('@ann', message, "|default().tag('team', '@ops').tag('owner', '@ben')"), '@ops @_ann')

    def test_only_the_author_can_mention_a_whole_channel(self):
        self.start_server(NOTIFY)
        for service in 'mattermost', 'slack':
            for owner, message, expected in (('@allison', '{{ .Tags.owner }}', '@allison'), ('@Channel.', '{{ .Tags.owner }}', '@_Channel.'),
                                             ('dba', '@{{ .Tags.owner }}', '@dba'), ('here', '@{{ .Tags.owner }}', '@_here'),
                                             ('all', '{{ printf "@%s" .Tags.owner }}', '@_all'), ('all', '@all {{ .Tags.owner }}', '@all all'),
                                             ('all', '{{ printf "@all %s" .Tags.owner }}', '@all all'),
                                             ('here', '@{{ .Tags.owner | safeHtml }}', '@here')):
                with self.subTest(service=service, owner=owner, message=message):
                    self.assertEqual(self.send_alert(owner, message, service=service), expected)
        self.assertEqual(self.send_alert('here', '<!{{ .Tags.owner }}>', service='slack'), '&lt;!here>')
        self.assertEqual(self.send_alert('U123', '<@{{ .Tags.owner }}>', service='slack'), '<@U123>')


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
