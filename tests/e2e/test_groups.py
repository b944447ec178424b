#!/usr/bin/env python3
"""Handlers with `group`, `title` and `text`, by themselves and beside the real Alertmanager.

usage: test_groups.py DEBUG_BUILD [unittest arguments]
"""
import collections
import datetime
import json
import pathlib
import subprocess
import sys
import time
import unittest
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SOAK, Cluster, Failed, Sink, free_ports, make_random, requires, soak_only, wait_delivered, wait_for, wait_one_view  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
HANDLERS = '/alerts/topics/alertmanager/handlers'
TITLE = ('[{{ .Status | toUpper }}{{ if eq .Status "firing" }}:{{ .Alerts.Firing | len }}{{ end }}] {{ .GroupLabels.SortedPairs.Values | join " " }} '
         '({{ with .CommonLabels.Remove .GroupLabels.Names }}{{ .Values | join " " }}{{ end }}){{ .CommonLabels.missing }}')
TEXT = ('{{ define "one" }}{{ range .Labels.SortedPairs }}{{ .Name }}={{ .Value }} {{ end }}{{ .Annotations.summary | toUpper }} {{ .Fingerprint }} '
        '{{ .StartsAt }} {{ .EndsAt.Format "2006-01-02 15:04:05" }} {{ .GeneratorURL }}\n{{ end }}'
        '{{ range .Alerts.Firing }}{{ template "one" . }}{{ end }}--{{ range .Alerts.Resolved }}{{ template "one" . }}{{ end }}{{ .CommonAnnotations }}')


def format_time(after=0):
    return (datetime.datetime.utcnow() + datetime.timedelta(seconds=after)).isoformat(timespec='milliseconds') + 'Z'


def make_alert(name, **labels):
    return {'labels': {'alertname': name, **labels}, 'startsAt': format_time(), 'endsAt': format_time(3600), 'generatorURL': 'http://prom/graph?a=1&b=2',
            'annotations': {'summary': f'{name} <!channel> é {labels.get("instance", "")}', 'runbook': 'none'}}


def make_end(alert):
    return alert | {'endsAt': format_time()}


def call(url, path, body=None, method=None):
    request = urllib.request.Request(f'{url}/api/v2/{path}', body and json.dumps(body).encode(), {'Content-Type': 'application/json'}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.loads(response.read() or 'null')
    except OSError as e:
        raise Failed(f'{url} {path}: {e}') from e


class Case(unittest.TestCase):
    maxDiff = None

    def open_sink(self):
        sink = Sink()
        self.addCleanup(sink.close)
        return sink

    def start_members(self, names=('serverA',), config=''):
        self.cluster = self.enterContext(Cluster(BUILD, names, config)).start().join()
        self.a = self.cluster.members[0]
        wait_one_view(self.cluster.members)

    def define(self, id, kind, options, **settings):
        self.a.post(HANDLERS, {'id': id, 'kind': kind, 'options': options, **settings})
        for member in self.cluster.members:
            wait_for('the handler is known', lambda m=member: m.get(f'{HANDLERS}/{id}'))

    def wait_for_message(self, sink, nth):
        return wait_for(f'message {nth} arrives', lambda: sink.all()[nth - 1:], 60)[0].event


class Groups(Case):
    def test_a_large_group_is_one_message_within_the_limits_of_each_service(self):
        count = 5000 if SOAK else 500
        hook, slack, pager = (self.open_sink() for _ in range(3))
        self.start_members(('serverA', 'serverB'), f'[[slack]]\nenabled = true\ndefault = true\nurl = "{slack.url}"\n'
                           f'[pagerduty2]\nenabled = true\nurl = "{pager.url}"\nrouting-key = "k"\n')
        alerts = [make_alert('Down', instance=f'web{n}', team='Ops') for n in range(count)]
        for at in range(0, count, 100):
            call(self.a.url, 'alerts', alerts[at:at + 100])
        group = {'by': ['alertname'], 'wait': '0s', 'interval': '1s'}
        self.define('hook', 'post', {'url': hook.url, 'format': 'alertmanager'}, group=group)
        self.define('slack', 'slack', {'channel': '#{{ .CommonLabels.team | toLower }}'}, group=group, title=TITLE, text=TEXT)
        self.define('pager', 'pagerduty2', {}, group=group)
        self.assertEqual(len(self.wait_for_message(hook, 1)['alerts']), count)
        chat, page = self.wait_for_message(slack, 1), self.wait_for_message(pager, 1)
        self.assertEqual(chat['channel'], '#ops')
        self.assertIn(f'[FIRING:{count}] Down (Ops)', json.dumps(chat))
        self.assertNotIn('<!channel>', json.dumps(chat).lower())
        self.assertLessEqual(len(chat['attachments'][0]['text'].encode()), 8000)
        self.assertEqual(page['payload']['summary'], f'CRITICAL: Down ({count} alerts)')
        self.assertLess(len(json.dumps(page)), 512000)
        wait_delivered(self.cluster.members)
        self.a.stop()
        for at in range(0, count, 100):
            wait_for('the other member leads', lambda at=at: not call(self.cluster.members[1].url, 'alerts', [make_end(a) for a in alerts[at:at + 100]]))
        wait_for('the incident is closed', lambda: pager.all()[-1].event['event_action'] == 'resolve', 60)
        self.assertEqual({d.event['dedup_key'] for d in pager.all()}, {page['dedup_key']})

    def test_a_page_has_the_description_and_survives_failed_options(self):
        pager, alert = self.open_sink(), make_alert('Down', instance='a')
        self.start_members(config=f'[pagerduty2]\nenabled = true\nurl = "{pager.url}"\nrouting-key = "k"\n')
        self.define('pager', 'pagerduty2', {'severity': 'page', 'details': {'a': '{{ index .Alerts 5 }}'}}, group={'by': ['alertname'], 'wait': 0})
        call(self.a.url, 'alerts', [alert | {'annotations': {'summary': 'a is down', 'runbook_url': 'http://wiki/', 'description': 'No ping.'}}])
        payload = self.wait_for_message(pager, 1)['payload']
        self.assertEqual((payload['severity'], payload['custom_details']['text']), ('critical', 'CRITICAL: a is down\nNo ping.\nhttp://wiki/'))
        self.assertIn('out of range', payload['custom_details']['a'])

    def test_a_renamed_pager_pages_only_for_a_new_alert_and_closes_both_incidents(self):
        pager, alerts = self.open_sink(), [make_alert('Down', instance=name) for name in 'ab']
        self.start_members(config=f'[pagerduty2]\nenabled = true\nurl = "{pager.url}"\nrouting-key = "k"\n')
        group = {'by': ['alertname'], 'wait': 0, 'interval': '1s'}
        self.define('before', 'pagerduty2', {}, group=group)
        call(self.a.url, 'alerts', alerts[:1])
        first = self.wait_for_message(pager, 1)
        wait_delivered(self.cluster.members)
        status, _ = self.a.request('PUT', f'/kapacitor/v1{HANDLERS}/before', {'id': 'after', 'kind': 'pagerduty2', 'group': group})
        self.assertEqual(status, 200)
        call(self.a.url, 'alerts', alerts[1:])
        second = self.wait_for_message(pager, 2)
        self.assertIn('é b', json.dumps(second, ensure_ascii=False))
        self.assertNotIn('é a', json.dumps(second, ensure_ascii=False))
        call(self.a.url, 'alerts', [make_end(alert) for alert in alerts])
        self.wait_for_message(pager, 4)
        self.assertCountEqual([(d.event['event_action'], d.event['dedup_key']) for d in pager.all()[2:]],
                              [('resolve', page['dedup_key']) for page in (first, second)])

    def test_the_explanation_has_the_result_at_the_present_address(self):
        former, present = self.open_sink(), self.open_sink()
        self.start_members()
        handler = {'id': 'hook', 'kind': 'post', 'deliver': 'incident'}
        self.a.post(HANDLERS, handler | {'options': {'url': former.url}})
        call(self.a.url, 'alerts', [make_alert('Down')])
        wait_for('it is sent', lambda: ' sent' in self.a.client('kapacitor', 'alerts', 'why', 'alertmanager/Down')[1] and former.all())
        present.status = 404
        status, _ = self.a.request('PUT', f'/kapacitor/v1{HANDLERS}/hook', handler | {'options': {'url': present.url}})
        self.assertEqual(status, 200)
        wait_for('the refusal is shown', lambda: 'refused' in self.a.client('kapacitor', 'alerts', 'why', 'alertmanager/Down')[1])

    def test_a_message_survives_a_restart_and_a_refusal(self):
        hook = self.open_sink()
        self.start_members()
        call(self.a.url, 'alerts', alerts := [make_alert('Down', instance=name) for name in 'ab'])
        hook.status = 503
        self.define('hook', 'post', {'url': hook.url}, group={'wait': 0, 'interval': '1s'})

        def wait_for_result(result):
            wait_for(result, lambda: all(result in self.a.client('kapacitor', 'alerts', 'why', f'alertmanager/Down{{instance="{n}"}}')[1]
                                         for n in 'ab'), 30)
        wait_for_result('retrying')
        self.a.stop()
        hook.status = 403
        self.a.start()
        wait_for_result('refused')
        self.assertEqual(len(self.a.get('/alerts/topics/alertmanager/events')['events']), 2)
        hook.status = 200
        self.a.client('kapacitor', 'dead-letters', 'replay', 'all')
        self.assertEqual(self.wait_for_message(hook, 1)['message'], 'CRITICAL: alertmanager (2 alerts)')
        wait_for_result(' sent')
        call(self.a.url, 'alerts', [make_end(alerts[0])])
        # The group's next interval tries the refused message again, and may coincide with the replay.
        second, = wait_for('the second message', lambda: [d.event for d in hook.all() if d.event['message'] != 'CRITICAL: alertmanager (2 alerts)'])
        self.assertEqual(second['message'], 'CRITICAL: alertmanager (1 firing, 1 resolved)')
        self.assertEqual(second['details'], 'CRITICAL: Down <!channel> é b\nResolved: Down <!channel> é a')

    def test_files_are_applied_exported_and_explained(self):
        hook = self.open_sink()
        self.start_members()
        site, exported = self.cluster.folder / 'site', self.cluster.folder / 'exported'
        (site / 'handlers').mkdir(parents=True)
        (site / 'handlers/late.yaml').write_text(f'topic: alertmanager\nid: late\nkind: post\noptions: {{url: "{hook.url}"}}\n'
                                                 'group: {by: [alertname], wait: 1h}\ntitle: 5m\ntext: |\n  {{ .Status }}\n  b\n')
        self.a.client('kapacitor', 'apply', str(site))
        with self.assertRaisesRegex(Failed, "can't evaluate field ID"):
            self.define('wrong', 'post', {'url': hook.url}, title='{{ .ID }}')
        before = self.a.get(f'{HANDLERS}/late')
        self.assertEqual((before['group'], before['title']), ({'by': ['alertname'], 'wait': 3600 * 10**9, 'interval': 300 * 10**9}, '5m'))
        self.a.client('kapacitor', 'export', str(exported))
        self.a.request('DELETE', f'/kapacitor/v1{HANDLERS}/late')
        self.a.client('kapacitor', 'apply', str(exported))
        self.assertEqual(self.a.get(f'{HANDLERS}/late'), before)
        self.define('single', 'post', {'url': hook.url, 'format': 'alertmanager'})
        call(self.a.url, 'alerts', [make_alert('Down')])
        self.assertEqual([a['labels'] for a in self.wait_for_message(hook, 1)['alerts']], [{'alertname': 'Down'}])
        wait_for('the reason is named', lambda: 'it waits for the next message of the group {alertname="Down"}: wait 1h, interval 5m'
                 in self.a.client('kapacitor', 'alerts', 'why', 'alertmanager/Down')[1])


@requires('namespaces')
class BesideAlertmanager(Case):
    def start_both(self, groupings, wait, interval, names=('serverA',)):
        """Each grouping has a webhook and own texts. Alertmanager sends the texts as for Slack."""
        self.start_members(names)
        self.pairs, routes, receivers = [], [], [{'name': 'none'}]
        for n, by in enumerate(groupings):
            hooks, texts = [self.open_sink(), self.open_sink()], [self.open_sink(), self.open_sink()]
            self.pairs += [hooks, texts]
            routes.append({'receiver': f'r{n}', 'group_by': by, 'continue': True})
            receivers.append({'name': f'r{n}', 'webhook_configs': [{'url': hooks[0].url}], 'slack_configs': [
                {'api_url': texts[0].url, 'send_resolved': True, 'title': TITLE, 'text': '{{ .GroupLabels }}|' + TEXT}]})
            group = {'by': by, 'wait': wait, 'interval': interval}
            self.define(f'hook{n}', 'post', {'url': hooks[1].url, 'format': 'alertmanager'}, group=group)
            self.define(f'text{n}', 'post', {'url': texts[1].url}, group=group, title=TITLE, text='{{ .GroupLabels }}|' + TEXT)
        folder, (port,) = self.cluster.folder, free_ports(1)
        (folder / 'am.yml').write_text(json.dumps({'route': {'receiver': 'none', 'group_wait': wait, 'group_interval': interval, 'routes': routes},
                                                   'receivers': receivers}))
        with open(folder / 'am.log', 'wb') as log:
            server = subprocess.Popen(['prometheus-alertmanager', f'--config.file={folder}/am.yml', '--cluster.listen-address=',
                                       f'--storage.path={folder}/am', f'--web.listen-address=127.0.0.1:{port}'], stdout=log, stderr=log)
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        self.urls = f'http://127.0.0.1:{port}', self.cluster.members[-1].url
        wait_for('Alertmanager answers', lambda: call(self.urls[0], 'status'), 30)

    def post(self, alert, *more):
        for url in self.urls:
            call(url, 'alerts', [alert, *more])
        return alert

    def add_silence(self, instance):
        silence = {'matchers': [{'name': 'instance', 'value': instance, 'isRegex': False}], 'startsAt': format_time(), 'endsAt': format_time(3600),
                   'createdBy': 'ann', 'comment': 'work'}
        return [call(url, 'silences', silence)['silenceID'] for url in self.urls]

    def end_silence(self, ids):
        for url, id in zip(self.urls, ids):
            call(url, f'silence/{id}', method='DELETE')

    @staticmethod
    def sort_by_group(sink):
        groups = collections.defaultdict(list)
        for d in sink.all():
            if 'groupKey' in d.event:
                groups[str(d.event['groupLabels'])].append((d.at, d.event | dict.fromkeys(('receiver', 'groupKey', 'externalURL'))))
            else:
                texts = d.event['attachments'][0] if 'attachments' in d.event else {'title': d.event['message'], 'text': d.event['details']}
                groups[texts['text'].partition('|')[0]].append((d.at, {'title': texts['title'], 'text': texts['text']}))
        return groups

    def compare_messages(self):
        """Returns for each pair of equal messages how many seconds lie between them."""
        apart = []
        for theirs, ours in (map(self.sort_by_group, pair) for pair in self.pairs):
            self.assertEqual(set(theirs), set(ours))
            for key in theirs:
                for (their_time, their_body), (our_time, our_body) in zip(theirs[key], ours[key], strict=True):
                    self.assertEqual(their_body, our_body)
                    apart.append(abs(their_time - our_time))
        return apart

    def test_each_change_gives_the_same_message(self):
        self.start_both([['alertname', 'site']], '0s', '1s')

        def wait_for_all(nth):
            for sink in (sink for pair in self.pairs for sink in pair):
                self.wait_for_message(sink, nth)
        first = self.post(make_alert('Down', instance='a', severity='warning'))
        wait_for_all(1)
        ids = self.add_silence('a')
        second = self.post(make_alert('Down', instance='b', job='node'))
        wait_for_all(2)
        self.end_silence(ids)
        wait_for_all(3)
        self.post(make_end(first))
        wait_for_all(4)
        self.post(make_end(second))
        wait_for_all(5)
        self.assertEqual(len(self.compare_messages()), 10)

    @soak_only
    def test_random_posts_and_silences_give_the_same_messages(self):
        """The changes of a round come half an interval before the groups are due. No alert ends during a silence, or in the round after it:
        Alertmanager drops that end, and Kapacitor sends it later. Only a first occurrence begins and ends in one round: Alertmanager
        takes a later one for the end that it has sent already."""
        interval = 8
        self.start_both([['alertname'], ['site', 'severity'], ['...'], []], f'{interval // 2}s', f'{interval}s', ('serverA', 'serverB', 'serverC'))
        r, firing, silences, began = make_random(), {}, {}, time.monotonic()
        choices = {'job': ['node', 'db'], 'site': ['ams', 'fra'], 'severity': ['warning', 'critical'], 'instance': list('abcd')}
        kinds = sorted({(r.choice(['Down', 'Full', 'Slow']), tuple((k, r.choice(v)) for k, v in choices.items() if r.random() < .7)) for _ in range(16)})
        ended = set()
        for nth in range(1, 25):
            lasting = (ended | set(firing)) - {kind for kind in firing if dict(kind[1]).get('instance') not in silences}
            if (instance := r.choice(choices['instance'])) in silences:
                self.end_silence(silences.pop(instance))
            elif r.random() < .4:
                silences[instance] = self.add_silence(instance)
            for _ in range(2):  # An alert may begin and end in one round, or end and begin again.
                posts = []
                for kind in r.sample(kinds, r.randrange(1, 6)):
                    if kind in firing and kind not in lasting and dict(kind[1]).get('instance') not in silences and r.random() < .8:
                        posts.append(make_end(firing.pop(kind)))
                        ended.add(kind)
                    else:
                        posts.append(firing.setdefault(kind, make_alert(kind[0], **dict(kind[1]))))
                self.post(*posts)
            self.assertLess(time.monotonic(), began + (nth - .5) * interval, 'the machine is too busy for this comparison')
            time.sleep(max(0, began + nth * interval - time.monotonic()))
        time.sleep(interval)
        apart = self.compare_messages()
        print(f'{len(apart)} equal messages, at most {max(apart):.2f} s apart')
        self.assertLess(max(apart), interval)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
