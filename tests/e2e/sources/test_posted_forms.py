"""Posts in Alertmanager's format are read as Alertmanager reads them, and a sender's wrong clock neither repeats nor hides anything."""
import pathlib
import sys
import time
import unittest
import urllib.error
import urllib.request

from cluster import Cluster, Sink, wait_delivered, wait_equal, wait_for, wait_settled
from prometheus_site import Alertmanager

BUILD = pathlib.Path(sys.argv[1]).resolve()


def format_time(seconds):
    return time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(seconds))


class Posts(unittest.TestCase):
    def setUp(self):
        self.cluster, self.sink = self.enterContext(Cluster(BUILD, ('a',))).start(), Sink()
        self.addCleanup(self.sink.close)
        self.server, = self.cluster.members
        self.server.post('/alerts/topics/alertmanager/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': self.sink.url}})

    def post(self, name, headers=None, **members):
        self.assertEqual(self.server.request('POST', '/api/v2/alerts', [{'labels': {'alertname': name}, **members}], headers)[0], 200)

    def expect_messages(self, *messages):
        def read():
            return sorted(d.event['message'] for d in self.sink.all())
        wait_equal('the notifications', read, list(messages))
        wait_settled([self.server])
        wait_delivered([self.server])
        self.assertEqual(read(), list(messages))

    def test_the_real_alertmanager_accepts_the_same_bodies(self):
        alertmanager = Alertmanager(self.cluster.folder / 'alertmanager', '', '0s', '1s')
        alertmanager.config.write_text('{route: {receiver: none}, receivers: [{name: none}]}')
        self.addCleanup(alertmanager.start().kill)
        wait_for('Alertmanager answers', lambda: alertmanager.get('/api/v2/status'), 30)

        def ask_alertmanager(path, body):
            try:
                with urllib.request.urlopen(urllib.request.Request(alertmanager.url + path, body.encode(), {'Content-Type': 'application/json'})) as response:
                    return response.status
            except urllib.error.HTTPError as error:
                with error:
                    return error.code
        alerts = ('[{"Labels": {"alertname": "A"}, "ANNOTATIONS": {"summary": "Capitals"}}]', '[{"labels": {"alertname": "B"}, "EndsAt": "noon"}]',
                  '[{"labels": {"alertname": "Null", "host": null}}]', '[{"labels": {"alertname": "Trailer"}}] and more', 'null', '7',
                  '[{"labels": {"alertname": "Zone"}, "startsAt": "2020-01-01T00:00:00+01"}]')
        silence = ('{"Matchers": [{"Name": "a", "Value": "b", "IsRegex": false}], "StartsAt": "2020-01-01T00:00:00Z", '
                   '"EndsAt": "2200-01-01T00:00:00Z", "CreatedBy": "ann", "Comment": "Capitals"}')
        for path, body in ('/api/v2/silences', silence), *(('/api/v2/alerts', body) for body in alerts):
            self.assertEqual(self.server.request('POST', path, body)[0], ask_alertmanager(path, body), body)
        self.assertEqual(self.server.request('POST', '/api/v1/alerts', '[{"Labels": {"alertname": "Old"}}]')[0], 200)
        self.expect_messages('Capitals', 'Null', 'Old', 'Trailer')

    def test_an_alert_that_starts_in_the_future_pages_once(self):
        starts = time.time() + 600
        for second in range(3):
            self.post('Fixed', startsAt=format_time(starts))
            self.post('Moving', startsAt=format_time(starts + second))
            self.expect_messages('Fixed', 'Moving')

    def test_a_healthy_sender_ends_no_warning_about_the_expired_posts_of_another(self):
        def read_senders():
            return sorted(p['subject'].split('/')[-1] for p in self.server.get('/cluster/status')['problem-list'] if p['name'] == 'PostsExpired')
        token = {'Authorization': 'Bearer ' + self.server.post('/tokens', {'name': 'cron', 'permissions': ['post_alerts']})['token']}
        now = time.time()
        start = format_time(now - 3600)
        for second in range(2):
            for headers in None, token:
                self.post('Slow', headers, startsAt=start, endsAt=format_time(now - 600 + second))
        wait_equal('the senders', read_senders, ['127.0.0.1', 'cron'])
        self.post('Healthy', startsAt=start)
        self.post('Slow', token, startsAt=start)
        wait_equal('the senders', read_senders, ['127.0.0.1'])
        self.post('Slow', startsAt=start)
        wait_equal('the senders', read_senders, [])


if __name__ == '__main__':
    unittest.main()
