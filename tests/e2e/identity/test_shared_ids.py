"""An event ID that is open in several topics or groups: what the lists show, what an acknowledgement covers, and what a chat reads."""
import pathlib
import sys
import unittest

from cluster import Cluster, Sink, wait_equal, wait_for, wait_settled

BUILD = pathlib.Path(sys.argv[1]).resolve()


class SharedIds(unittest.TestCase):
    def setUp(self):
        self.server, = self.enterContext(Cluster(BUILD, ('a',))).start().members

    def add_handler(self, topic, **rules):
        sink = Sink()
        self.addCleanup(sink.close)
        self.server.post(f'/alerts/topics/{topic}/handlers', {'id': f'hook{len(rules)}', 'kind': 'post', 'options': {'url': sink.url}, **rules})
        return sink

    def send(self, path, body):
        status, text = self.server.request('POST', path, body)
        self.assertEqual(status, 202, text)

    def open_backup(self, message, priority, *teams):
        self.send('/v2/alerts', {'message': message, 'alias': 'backup', 'priority': priority, 'responders': [{'name': team} for team in teams]})

    def expect_listed(self, level, state, message):
        wait_equal('the list', lambda: [(a['level'], a['state'], a['message']) for a in self.server.get('/alerts/events')['events']],
                   [(level, state, message)])

    def test_the_worst_part_is_listed_and_has_its_own_acknowledgement(self):
        for team in 'db', 'web', 'shop', 'mail':
            self.add_handler(team)
        self.open_backup('The backup is slow', 'P4', 'db')
        self.send('/v2/alerts/backup/acknowledge', {'user': 'ann'})
        self.expect_listed('WARNING', 'taken', 'The backup is slow')
        self.open_backup('The backup has failed', 'P1', 'web')
        self.open_backup('The backup is late', 'P4', 'mail')
        self.expect_listed('CRITICAL', 'free', 'The backup has failed')
        incident, = self.server.get('/alerts/incidents')['incidents']
        self.assertEqual((incident['level'], incident['state'], incident['name']), ('CRITICAL', 'free', 'The backup has failed'))

        self.server.post('/alerts/silences', {'topic': 'db', 'duration': '1h'})
        self.expect_listed('CRITICAL', 'free', 'The backup has failed')
        self.send('/v2/alerts/backup/acknowledge', {'user': 'ben'})
        self.expect_listed('CRITICAL', 'taken', 'The backup has failed')
        self.open_backup('The backup is lost', 'P1', 'shop')
        self.expect_listed('CRITICAL', 'free', 'The backup is lost')

    def test_an_acknowledgement_covers_fifty_responders(self):
        teams = [f'team{i:02}' for i in range(50)]
        for team in teams:
            self.server.post(f'/alerts/topics/{team}/handlers', {'id': 'drop', 'kind': 'publish', 'options': {'topics': []}})
        self.open_backup('The backup has failed', 'P1', *teams)
        wait_equal('the topics', lambda: [a['topics'] for a in self.server.get('/alerts/events')['events']], [teams])
        self.send('/v2/alerts/backup/acknowledge', {'user': 'ann'})
        acknowledgement, = self.server.get('/alerts/silences')['silences']
        self.assertEqual([entry['topic'] for entry in acknowledgement['alerts']], teams)

    def test_a_chat_follows_the_alert_and_a_webhook_each_group(self):
        webhook, chat = self.add_handler('cold'), self.add_handler('cold', deliver='newest')
        self.server.define('cold', "stream|from().measurement('freezer').groupBy('name')|alert().id('freezers').topic('cold')"
                                   '.warn(lambda: "v" > -16).crit(lambda: "v" > -10).stateChangesOnly()')
        expected = {webhook: [], chat: []}
        for line, event, message in (('a v=-12', 'WARNING', 'WARNING'), ('b v=-5', 'CRITICAL', 'CRITICAL'), ('b v=-20', 'OK', 'WARNING'),
                                     ('a v=-20', 'OK', 'OK')):
            self.server.write(f'freezer,name={line}')
            for sink, level in (webhook, event), (chat, message):
                expected[sink].append(level)
                wait_equal('the levels', lambda sink=sink: [d.event['level'] for d in sink.all()], expected[sink])

    def test_a_warning_of_another_group_does_not_replace_a_waiting_critical_message(self):
        chat = self.add_handler('cold', deliver='newest')
        chat.status = 503
        self.server.define('cold', "stream|from().measurement('freezer').groupBy('name')|alert().id('freezers').topic('cold')"
                                   '.warn(lambda: "v" > -16).crit(lambda: "v" > -10).stateChangesOnly()')
        self.server.write('freezer,name=a v=-5')
        wait_for('a failed attempt', lambda: 'will retry' in self.server.tail(50))
        self.server.write('freezer,name=b v=-12')
        wait_equal('the latest event', lambda: self.server.get('/alerts/topics/cold/events/freezers')['state']['level'], 'WARNING')
        chat.status = 200
        wait_equal('the levels', lambda: [d.event['level'] for d in chat.all()], ['CRITICAL', 'WARNING'], seconds=40)

    def test_a_rule_that_replaces_another_pages_despite_its_acknowledgement(self):
        """The alert table cannot tell this from a renamed task, because it does not know the conditions."""
        pager = self.add_handler('ops')
        rule = "stream|from().measurement('disk').groupBy('host')|alert().crit(lambda: \"%s\" > 90).stateChangesOnly().topic('ops')"
        self.server.define('space', rule % 'space')
        self.server.write('disk,host=a space=99,inodes=1')
        wait_for('the page', pager.all)
        self.server.post('/alerts/take', {'alerts': [{'topic': 'ops', 'id': 'disk:host=a'}], 'by': 'ann'})
        self.server.request('DELETE', '/kapacitor/v1/tasks/space')
        self.server.define('inodes', rule % 'inodes')
        self.server.write('disk,host=a space=1,inodes=99')
        wait_equal('the pages', lambda: [d.event['level'] for d in pager.all()][:2], ['CRITICAL', 'CRITICAL'])

    def test_why_names_the_topics_that_an_alert_was_published_to(self):
        self.add_handler('chain')
        for handler, kind, options in (('drop', 'publish', {'topics': []}), ('forward', 'publish', {'topics': ['chain']}),
                                       ('sum', 'aggregate', {'id': 'sum', 'topic': 'sums', 'interval': 3600 * 10**9})):
            self.server.post('/alerts/topics/db/handlers', {'id': handler, 'kind': kind, 'options': options})
        self.open_backup('The backup has failed', 'P1', 'db')
        wait_settled([self.server])
        receivers = self.server.get('/alerts/why/db/opsgenie:backup')['receivers']
        self.assertEqual([(r['result'], r['reason']) for r in receivers if r['topic'] == 'db'],
                         [('not sent', 'it drops the alert on purpose'), ('sent', 'published to chain'),
                          ('sent', 'published to sums, as part of an aggregate')])


if __name__ == '__main__':
    unittest.main()
