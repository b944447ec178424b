"""At the limits of connections, memory, the disk and the workers, bulk data gives way, and a problem names the resource."""
import contextlib
import json
import pathlib
import shutil
import socket
import subprocess
import sys
import threading
import time
import unittest

from backlog import Overload
from cluster import requires, wait_equal, wait_for
from problem_scene import Scene, edit_config

BUILD = pathlib.Path(sys.argv[1]).resolve()


class Site(unittest.TestCase):
    def setUp(self):
        self.scene = self.enterContext(Scene(BUILD, 1))
        self.server = self.scene.first

    def limit(self, option):
        self.server.command = lambda command=self.server.command(): ['prlimit', option, *command]

    def start(self):
        self.scene.start()
        self.pages = self.scene.open_sink()
        self.scene.add_handler('alertmanager', 'pages', self.pages)

    def post(self, *alerts):
        return self.server.request('POST', '/api/v2/alerts', list(alerts))

    def list_alerts(self, path='/api/v2/alerts'):
        return json.loads(self.server.request('GET', path)[1])

    def expect_page(self, name):
        self.assertEqual(self.post({'labels': {'alertname': name}})[0], 200)
        wait_for('the page', lambda: any(d.event['id'].startswith(name) for d in self.pages.all()))


class Connections(Site):
    def write_and_stay(self):
        """Returns whether the server lets the agent keep its connection."""
        connection = self.enterContext(contextlib.closing(self.server.connect(30)))
        connection.request('POST', '/write?db=machine', 'm v=1')
        response = connection.getresponse()
        self.assertEqual((response.status, response.read()), (204, b''))
        return not response.will_close

    def test_agents_beyond_the_limit_get_through_and_leave_room_for_pages(self):
        edit_config(self.server, '[http]\n', '[http]\nmax-connections = 40\n')
        self.start()
        self.assertTrue(all(self.write_and_stay() for _ in range(30)))
        self.assertEqual(self.scene.list_problems('ConnectionsWait'), [])
        self.assertFalse(any([self.write_and_stay() for _ in range(30)][10:]))
        self.expect_page('Backup')
        wait_equal('the problem pages', lambda: self.scene.list_levels('ConnectionsWait', {}), ['CRITICAL'])

    def test_the_longest_idle_connection_makes_room(self):
        edit_config(self.server, '[http]\n', '[http]\nmax-connections = 16\n')
        self.start()
        silent = [self.enterContext(socket.create_connection(('127.0.0.1', self.server.http), 30)) for _ in range(20)]
        self.expect_page('Backup')
        self.assertEqual(silent[0].recv(1), b'')
        silent[-1].sendall(b'GET /ping HTTP/1.1\r\nHost: localhost\r\n\r\n')
        self.assertIn(b' 204 ', silent[-1].recv(100))

    def test_few_open_files_leave_some_for_notifications(self):
        self.limit('--nofile=256')
        self.start()
        self.assertIn(sum(self.write_and_stay() for _ in range(256)), range(100, 128))
        self.expect_page('Backup')


class Writes(Site):
    def test_a_writer_that_keeps_exceeding_the_limit_pages_and_hides_no_dead_host(self):
        def write_all(hosts):
            self.server.write('\n'.join(f'm,host={host} v=1' for host in hosts))
            self.assertEqual(self.server.request('POST', '/write?db=machine', too_large)[0], 413)
        too_large = 'm,host=large v=1\n' * 1000
        edit_config(self.server, '[http]\n', '[http]\nmax-write-size = 10000\n')
        self.start()
        self.scene.define('dead', '''stream|from().measurement('m').groupBy('host')
                                     |deadman(0.0, 5s).id('{{ index .Tags "host" }}').stateChangesOnly().topic('alertmanager')''')
        self.assertEqual(self.server.request('POST', '/write?db=once', too_large)[0], 413)
        wait_for('the problem pages', lambda: write_all(['lives', 'dies']) or self.scene.list_levels('WritesRefused', {'database': 'machine'}), 60)
        problem, = self.scene.list_problems('WritesRefused')
        self.assertRegex(json.dumps(problem), r'127.0.0.1 to database machine are too large.*max-write-size.*the limit is 10000 bytes')
        wait_equal('the dead host', lambda: write_all(['lives']) or [d.event['id'] for d in self.pages.all()], ['dies'], 30)


class Memory(Site):
    def test_alerts_that_are_too_large_are_cut_and_page(self):
        self.start()
        many = {f'a{i}': 'x' for i in range(1100)}
        alerts = [{'labels': {'alertname': 'Long', 'host': 'web1', 'a': 'x' * 200000 + end}} for end in 'ab']
        alerts += [{'labels': many | {'alertname': 'Many', 'severity': 'warning'}},
                   {'labels': {'alertname': 'Text'}, 'annotations': {'summary': 'Short', 'log': 'é' * (1 << 20)}},
                   {'labels': {'alertname': 'Link'}, 'generatorURL': 'x' * 300000}]
        self.assertEqual(self.post(*alerts)[0], 200)
        wait_equal('the pages', lambda: sorted(d.event['level'] for d in self.pages.all()), ['CRITICAL'] * 4 + ['WARNING'])
        listed = {alert['labels']['alertname']: alert for alert in self.list_alerts()}
        self.assertEqual((listed['Long']['labels']['host'], listed['Text']['annotations']['summary']), ('web1', 'Short'))
        self.assertTrue(listed['Text']['annotations']['log'].endswith('é [cut]'))
        self.assertEqual(len(self.scene.list_problems('TextsCut')), 1)
        self.post(*({'labels': dict(reversed(alert['labels'].items())), 'endsAt': '2020-01-01T00:00:00Z'} for alert in alerts))
        wait_equal('the same labels end them', self.list_alerts, [])

    def test_the_labels_that_route_an_alert_survive_the_cut(self):
        self.start()
        payments = self.scene.open_sink()
        self.server.post('/alerts/topics/shop/handlers', {'id': 'pay', 'kind': 'post', 'match': 'service=payments', 'options': {'url': payments.url}})
        many = {f'a{i}': 'x' for i in range(1100)}
        alert = {'labels': many | {'alertname': 'Posted', 'topic': 'shop', 'service': 'payments'}}
        self.assertEqual(self.post(alert)[0], 200)
        for alias, members in {'details': {'details': many | {'service': 'payments'}},
                               'tags': {'tags': [f'{name}:x' for name in many] + ['service:payments']}}.items():
            body = {'message': alias, 'alias': alias, 'responders': [{'name': 'shop'}]} | members
            self.assertEqual(self.server.request('POST', '/v2/alerts', body)[0], 202)
        wait_equal('the pages', lambda: sorted(d.event['id'][:12] for d in payments.all()), ['Posted{a0="x', 'opsgenie:det', 'opsgenie:tag'])
        self.post(alert | {'endsAt': '2020-01-01T00:00:00Z'})
        wait_equal('the same labels end it', lambda: [d.event['level'] for d in payments.all()], ['CRITICAL'] * 3 + ['OK'])

    def test_a_storm_loses_its_texts_and_then_its_alerts_but_others_can_still_page(self):
        def make_alert(number, **members):
            return {'labels': {'alertname': 'Storm', 'pod': f'{number:0300}'}, 'annotations': {'description': 'x' * 5000}, **members}
        self.limit(f'--rss={1 << 20}')
        self.start()
        self.scene.add_handler('db', 'pages', self.pages)
        self.assertEqual(self.post(*map(make_alert, range(100)))[0], 200)
        self.assertEqual({(len(a['labels']['pod']), len(a['annotations']['description'])) for a in self.list_alerts()}, {(300, 1006)})
        status, text = self.post(make_alert(100), make_alert(101), {'labels': {'alertname': 'Other', 'topic': 'db'}})
        self.assertEqual((status, text.count('memory is exhausted')), (429, 1))
        wait_for('the other team is paged', lambda: any(d.event['id'].startswith('Other') for d in self.pages.all()))
        wait_equal('the problem pages', lambda: self.scene.list_levels('AlertsRefused', {}), ['CRITICAL'])
        ended = {'endsAt': '2020-01-01T00:00:00Z'}
        self.assertEqual(self.post(make_alert(0), make_alert(1, **ended), make_alert(200, **ended))[0], 200)
        self.assertEqual(self.post(make_alert(100))[0], 200)

    def test_a_long_list_is_streamed_whole(self):
        self.scene.start()
        self.post(*({'labels': {'alertname': 'A', 'n': f'{n:03}', 'topic': f't{n // 100}'}, 'annotations': {'log': 'x' * 10000}} for n in range(300)))
        with contextlib.closing(self.server.connect(30)) as leaving:
            leaving.request('GET', '/api/v2/alerts')
            self.assertEqual(leaving.getresponse().getheader('Transfer-Encoding'), 'chunked')
        self.assertEqual([int(alert['labels']['n']) for alert in self.list_alerts()], list(range(300)))
        self.assertEqual([len(group['alerts']) for group in self.list_alerts('/api/v2/alerts/groups')], [100] * 3)
        self.assertEqual(len(self.list_alerts('/api/v2/alerts?filter=n%3D299')), 1)

    def test_a_body_is_limited_by_its_values(self):
        self.limit(f'--rss={256 << 20}')
        self.start()
        body = '{"x":[' + '{},' * 400_000 + '{}]}'
        for path in '/definitions/plan', '/oncall/people', '/alerts/take':
            status, text = self.server.request('POST', '/kapacitor/v1' + path, body)
            self.assertEqual((status, json.loads(text)['error']), (413, 'request body has too many values, the limit is 262144'))
        self.assertEqual(self.post({'labels': {'alertname': 'Text'}, 'annotations': {'log': body, 'quoted': '"' + body}})[0], 200)
        self.server.request('PUT', '/kapacitor/v1/alerts/heartbeats/job', {'interval': '1h', 'topic': 'alertmanager'})
        self.assertEqual(self.server.request('POST', '/kapacitor/v1/alerts/ping/job', '[' + '0,' * 400_000 + '0]')[0], 204)


class Disk(Site):
    def test_a_log_file_that_hangs_drops_lines_and_stops_nothing(self):
        edit_config(self.server, 'log-enabled = false', 'log-enabled = true')
        hang = self.scene.allow_impairment(self.server, 'stalled-log')
        self.start()
        hang.touch()
        self.addCleanup(hang.unlink, missing_ok=True)
        for _ in range(200):
            self.assertEqual(self.server.request('GET', '/' + 'x' * 8000)[0], 404)
        self.expect_page('Backup')
        self.assertEqual(len(self.scene.list_problems('LogLinesDropped')), 1)
        hang.unlink()
        wait_for('the loss is logged', lambda: self.server.answers() and 'lines were dropped' in self.server.log.read_text())

    def assert_waits_for_sync(self, folder, send):
        """The request gets its response only when the files whose paths contain `folder` can be synced."""
        hang = self.server.folder / 'stalled-sync'
        hang.write_text(folder)
        self.addCleanup(hang.unlink, missing_ok=True)
        responses = []
        thread = threading.Thread(target=lambda: responses.append(send()))
        thread.start()
        thread.join(0.5)
        self.assertEqual(responses, [], folder)
        hang.unlink()
        thread.join()
        self.assertEqual(responses[0][0] // 100, 2)

    def test_an_alert_that_a_follower_has_accepted_survives_the_kill_of_all_members(self):
        self.scene = self.enterContext(Scene(BUILD, 2))
        self.start()
        wait_for('one view', lambda: all(member.stats('kapacitor_alerts')['view'] == 2 for member in self.scene.members))
        self.server, = (member for member in self.scene.members if not member.stats('kapacitor_alerts')['leads'])
        self.assertEqual(self.server.request('POST', '/v2/alerts', {'message': 'Backup', 'responders': [{'name': 'alertmanager'}]})[0], 202)
        for member in self.scene.members:
            member.process.kill()
        for member in self.scene.members:
            member.kill()
            member.start()
        wait_for('the alert is open', lambda: 'Backup' in self.server.request('GET', '/api/v2/alerts')[1])

    def test_what_nobody_repeats_is_synced_before_its_response(self):
        self.scene.allow_impairment(self.server, 'stalled-sync')
        self.start()
        silence = {'topic': 'db', 'duration': '1h'}
        self.assert_waits_for_sync('/audit/', lambda: self.server.request('POST', '/kapacitor/v1/alerts/silences', silence))
        self.assert_waits_for_sync('/catalog.db', lambda: self.server.request('POST', '/kapacitor/v1/alerts/silences', silence))
        self.assert_waits_for_sync('/alert.db', lambda: self.server.request('POST', '/v2/alerts', {'message': 'The backup has failed'}))


@requires('namespaces')
class FullDisk(Site):
    def test_a_start_on_a_full_disk_ends_the_alert_that_the_previous_process_could_not_store(self):
        folder = self.server.folder / 'data'
        folder.mkdir()
        subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=16m', 'tmpfs', folder], check=True)
        self.scene.callback(subprocess.run, ['umount', '-l', folder])
        self.scene.start()
        self.server.stop()
        (folder / 'ballast').write_bytes(bytes(shutil.disk_usage(folder).free))
        self.server.start()
        wait_for('the start', lambda: self.server.log.read_text().count('msg=started ') == 2, 60)
        (folder / 'ballast').unlink()
        wait_equal('the recovery', lambda: self.scene.list_levels('DiskFails', {}), ['CRITICAL', 'OK'], 60)


class Files(Site):
    def test_a_recording_with_a_line_well_above_the_limit_is_refused(self):
        folder = self.server.folder / 'data/replay'
        folder.mkdir(parents=True)
        for name, size in ('fits', (4 << 20) - 100), ('long', (4 << 20) + (128 << 10)):
            (folder / f'{name}.srpl').write_text(f'machine\nautogen\nm v="{"x" * size}" 1\n')
        self.scene.start()
        self.scene.define('t', 'stream|from()')
        self.server.client('kapacitor', 'replay', '-task', 't', '-recording', 'fits')
        status, text = self.server.client('kapacitor', 'replay', '-task', 't', '-recording', 'long', check=False)
        self.assertNotEqual(status, 0)
        self.assertIn('a line has more than', text)

    def test_a_folder_that_is_too_deep_is_refused_unless_a_link_makes_a_loop(self):
        def reload():
            return self.server.request('POST', '/kapacitor/v1/sideload/reload')
        self.scene.start()
        top = self.server.folder / 'values'
        deepest = top.joinpath(*'d' * 32)
        deepest.mkdir(parents=True)
        (top / 'self').symlink_to('.')
        self.scene.define('t', f"stream|from()|sideload().source('file://{top}').order('all.yml').field('limit', 0.5)")
        self.assertEqual(reload()[0], 204)
        (deepest / 'd').mkdir()
        status, text = reload()
        self.assertGreaterEqual(status, 400)
        self.assertIn('more than 32 deep', text)


class Workers(Site):
    def expect_overload(self, text):
        problem, = wait_for('the problem', lambda: self.scene.list_problems('WritesRefused'))
        self.assertIn(text, json.dumps(problem))

    def test_a_subscription_that_keeps_waiting_is_an_overload(self):
        self.check_subscription()

    def test_a_subscription_that_keeps_waiting_is_an_overload_in_a_cluster(self):
        self.scene = self.enterContext(Scene(BUILD, 2))
        self.server = self.scene.first
        self.check_subscription()

    def check_subscription(self):
        def subscribe():
            for host in range(100):
                statuses.add(self.server.request('POST', '/write?db=machine', overload.make_body(host, time.time_ns()),
                                                 {'Content-Encoding': 'gzip', 'User-Agent': 'InfluxDBClient'}, 60)[0])
        overload, statuses = Overload(self.scene), set()
        self.scene.define('reads', "stream|from().measurement('backlog')|httpOut('all')")
        subscribe()
        self.assertEqual(self.scene.list_problems('WritesRefused'), [])
        thread = threading.Thread(target=subscribe)
        with overload.stall_workers():
            thread.start()
            self.expect_overload('keep waiting')
        thread.join()
        self.assertEqual(statuses, {204})

    def test_datagrams_that_wait_or_are_dropped_are_an_overload(self):
        self.server.write_config('[[udp]]\nenabled = true\nbind-address = "127.0.0.1:0"\ndatabase = "machine"\nbuffer = 10\n'
                                 'retention-policy = "autogen"\n')
        overload = Overload(self.scene)
        self.scene.define('reads', "stream|from().measurement('backlog')|httpOut('all')")

        def read_stats():
            return next(s for s in self.server.get('/debug/vars')['kapacitor'].values() if s['name'] == 'udp')
        address = '127.0.0.1', int(read_stats()['tags']['bind'].rpartition(':')[2])
        self.assertEqual(read_stats()['values']['kernel_drops'], 0)
        with overload.stall_workers(), socket.socket(type=socket.SOCK_DGRAM) as sender:
            for _ in range(600):
                sender.sendto(b'backlog v="' + b'x' * 50000 + b'"', address)
                time.sleep(.002)
            self.expect_overload('writes to database machine')
        self.assertGreater(read_stats()['values']['kernel_drops'], 0)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
