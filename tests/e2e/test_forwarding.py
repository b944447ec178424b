#!/usr/bin/env python3
"""One order of input: a write to any one member reaches every member that runs a task for it, once; and so does what
each member is sent.

usage: test_forwarding.py DEBUG_BUILD [RELEASE_BUILD]
"""
import contextlib
import http.client
import http.server
import itertools
import json
import pathlib
import signal
import socket
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import (SOAK, Cluster, Failed, Member, Sink, duplicates, free_ports, make_random, soak_only, wait_for,  # noqa: E402
                     wait_one_view, wait_settled)
from influxdb import InfluxDBMock  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
COUNT = "stream|from().measurement('m')|window().period(1h).every(1ms)|sum('v')|httpOut('out')"
ALERT = '''stream
    |from().measurement('m').groupBy('id')
    |alert().id('{{ index .Tags "id" }}').crit(lambda: "v" > 0).topic('t')
'''


class Taker(InfluxDBMock):
    """Takes points and has each as often as it came, or says that it cannot."""
    refuses = False

    def write(self, asked, headers, body):
        return (503, {'error': 'try later'}) if self.refuses else super().write(asked, headers, body)

    def values(self):
        return sorted(v for points in list(self.buckets.values()) for _, _, fields, _ in points for v in fields.values())


class Target(http.server.BaseHTTPRequestHandler):
    """A target of scrapers, which counts the requests."""
    asked = 0

    def do_GET(self):
        Target.asked += 1
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f'requests_total {Target.asked}\n'.encode())

    def log_message(self, *args):
        pass


class Forwarding(unittest.TestCase):
    def make(self, redundancy=0, names=('serverA', 'serverB', 'serverC'), config=''):
        self.cluster = Cluster(BUILD, names, config)
        for member in self.cluster.members:
            text = member.config.read_text()
            member.udp, = free_ports(1)
            text = text.replace('UDP_PORT', str(member.udp))
            member.config.write_text(text.replace('[cluster]\n', f'[cluster]\n  task-redundancy = {redundancy}\n'))
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.start().join()
        self.members = self.cluster.members
        a = self.members[0]
        code, _ = a.client('kapacitor-ctl', 'forwarding', 'on', 'd')
        self.assertEqual(code, 0)
        for member in self.members:
            wait_for('all know what is forwarded', lambda m=member: m.get('/cluster/databases')['databases'])
            wait_for(f'{member.hostname} accepts writes', lambda m=member: m.write('other v=1', 'd', 'r') is None)
        self.assertIn('d', a.client('kapacitor-ctl', 'forwarding', 'list')[1].split())
        return self.members

    def define(self, task, script, copies, db='d'):
        self.members[0].post('/tasks', {'id': task, 'dbrps': [{'db': db, 'rp': 'r'}], 'status': 'enabled', 'script': script})
        wait_for(f'{copies} copies run', lambda: self.copies(task) == copies)

    def copies(self, task):
        return sum(task in m.running() for m in self.members)

    def row_at(self, member, task='sum'):
        status, body = member.request('GET', f'/kapacitor/v1/tasks/{task}/out')
        series = json.loads(body)['series'] if status == 200 else None
        return series[0]['values'][0] if series else None

    def sum_at(self, member, task='sum'):
        row = self.row_at(member, task)
        return row[1] if row else None

    def stat(self, member, name):
        return member.stats('kapacitor_forwarding')[name]

    def test_members_exchange_their_statistics_only_for_a_task(self):
        a, b = self.make(1, ('serverA', 'serverB'), '[stats]\n  stats-interval = "50ms"\n')

        def counted():
            return sum(s['values']['points_received'] for s in a.get('/debug/vars')['kapacitor'].values()
                       if s['name'] == 'ingress' and s['tags']['measurement'] == 'kapacitor')
        sent, before = self.stat(a, 'sent'), counted()
        wait_for('further statistics', lambda: counted() >= before + 3)
        self.assertEqual(self.stat(a, 'sent'), sent)
        a.post('/tasks', {'id': 'self', 'status': 'enabled', 'dbrps': [{'db': '_kapacitor', 'rp': 'autogen'}],
                          'script': "stream|from().measurement('kapacitor').groupBy('host')|httpOut('x')"})
        wait_for('the task has the statistics of both', lambda: len(b.get('/tasks/self/x')['series'] or []) == 2)

    def test_the_standby_of_a_task_on_the_statistics_has_logged_them(self):
        members = self.make(1, ('serverA', 'serverB'), '[stats]\n  stats-interval = "50ms"\n')
        members[0].post('/tasks', {'id': 'sum', 'status': 'enabled', 'dbrps': [{'db': '_kapacitor', 'rp': 'autogen'}],
                                   'script': "stream|from().measurement('kapacitor')|cumulativeSum('num_tasks')|httpOut('out')"})
        owner = wait_for('the task runs', lambda: next((m for m in members if m.running()), None))
        standby, = (m for m in members if m is not owner)
        wait_for('points after its checkpoint', lambda: (self.sum_at(owner) or 0) > 150)
        until, before = self.row_at(owner)
        owner.kill()
        wait_for('the task moves', standby.running, 30)

        def caught_up():
            """The task shows earlier results while it replays the log."""
            row = self.row_at(standby)
            return row and datetime.fromisoformat(row[0]) > datetime.fromisoformat(until) and row
        self.assertGreater(wait_for('it has a later result', caught_up)[1], before)

    def test_a_member_that_was_removed_refuses_the_clients_of_a_balancer(self):
        a, old = self.make(names=('serverA', 'serverB'))
        self.define('count', COUNT, 2)
        a.client('kapacitor-ctl', 'member', 'remove', old.member_id)
        wait_for('it has disabled its task', lambda: old.get('/tasks/count')['status'] == 'disabled')
        wait_for('it is alone', lambda: 'member is not listed any more' in old.log.read_text())
        statuses = {old.request('POST', '/kapacitor/v1/write?db=d&rp=r', f'm v={n}')[0] for n in range(200)}
        self.assertEqual(statuses, {503})
        self.assertEqual(old.request('POST', '/kapacitor/v1/write?db=other&rp=r', 'm v=1')[0], 503)

    def test_the_status_of_a_minority_says_that_it_refuses_writes(self):
        a, *others = self.make()
        wait_one_view(self.members)
        self.assertNotIn('refuses-writes', a.get('/cluster/status'))
        for member in others:
            self.addCleanup(member.kill)
            member.process.send_signal(signal.SIGSTOP)
        self.assertEqual(a.request('POST', '/kapacitor/v1/write?db=d&rp=r', 'm v=1')[0], 503)
        line = '\nRefuses writes: this member is in a minority, and forwarding is on for d\n'
        wait_for('the status says so', lambda: line in a.client('kapacitor', 'status', check=False)[1], 30)
        for member in others:
            member.process.send_signal(signal.SIGCONT)
        wait_for('it says so no more', lambda: 'refuses-writes' not in a.get('/cluster/status'), 30)

    @soak_only
    def test_a_subscription_does_not_wait_for_other_members(self):
        """A member that misses the other one holds a write for 3 s."""
        a, b = self.make(names=('serverA', 'serverB'))
        self.define('sum', COUNT, 2)
        b.kill(signal.SIGSTOP)
        self.addCleanup(b.kill, signal.SIGCONT)
        wait_for('it misses the other one', lambda: a.statuses() != dict.fromkeys(a.statuses(), 'alive'))
        applied = self.stat(a, 'received')
        self.assertEqual(a.request('POST', '/write?db=d&rp=r&precision=s', 'm v=1 1', {'User-Agent': 'InfluxDBClient'})[0], 204)
        self.assertEqual(self.stat(a, 'received'), applied)
        b.kill(signal.SIGCONT)
        wait_for('it takes writes', lambda: a.write('m v=1 2', 'd', 'r', 's') is None, 30)
        for member in (a, b):
            wait_for('it has the point', lambda m=member: self.sum_at(m) == 1, 30)

    def test_a_write_to_any_member_reaches_all_once(self):
        a, b, c = self.make()
        self.define('sum', COUNT, 3)
        at, total, rng = 0, 0, make_random()
        for i in range(60):
            at += 1
            total += i
            rng.choice((a, b, c)).write(f'm v={i} {at}\n', 'd', 'r', 's')
        rng.choice((a, b, c)).write(f'm v=0 {at + 1}\n', 'd', 'r', 's')
        rng.choice((a, b, c)).write(f'm v=0 {at + 2}\n', 'd', 'r', 's')
        for member in (a, b, c):
            wait_for(f'{member.hostname} has seen all', lambda m=member: self.sum_at(m) == total)
        # No setting is needed for that.
        self.define('other', COUNT, 3, 'other')
        for i, member in enumerate((a, b, c, a, b)):
            member.write(f'm v={int(i < 3)} {100 + i}\n', 'other', 'r', 's')
        for member in (a, b, c):
            wait_for(f'{member.hostname} has the other database', lambda m=member: self.sum_at(m, 'other') == 3)

    def set_equal_points(self, rule):
        self.members[0].client('kapacitor-ctl', 'equal-points', rule, 'd')
        for member in self.members:
            wait_for('all know the rule', lambda m=member: m.client('kapacitor-ctl', 'equal-points', 'list')[1].split() == [rule, 'd'])

    def expect_count(self, n):
        """Of the points since the last call, and of those that two nodes have looped back. A marker of 1000 ends them."""
        self.total += n + 1000
        self.members[0].write(f'm v=1000 {self.total}', 'd', 'r', 's')
        for member, (task, factor) in itertools.product(self.members, (('sum', 1), ('looped', 2))):
            wait_for('the marker', lambda m=member, t=task, f=factor: (self.sum_at(m, t) or 0) > f * self.total - 500)
            self.assertEqual(self.sum_at(member, task), factor * self.total, task)

    def test_equal_events_count_as_on_a_single_server(self):
        a, b = self.make(names=('serverA', 'serverB'), config='[[udp]]\n  enabled = true\n  bind-address = "127.0.0.1:UDP_PORT"\n'
                                                              '  database = "d"\n  retention-policy = "r"\n')
        total = "stream|from().measurement('m')|cumulativeSum('v')|httpOut('out')\n"
        loop = "stream|from().measurement('m')|delete().tag('host')|kapacitorLoopback().database('loop').retentionPolicy('r')\n"
        self.define('looped', total, 2, 'loop')
        self.define('sum', total + loop * 2, 2)
        self.total = 0

        def write(line, *members):
            for member in members:
                member.write(line, 'd', 'r', 's')
        write('m v=1 1', a, a, b, a, b)
        hosts = '\n'.join(f'm,host=h{n} v=1 1' for n in range(50))
        write(hosts, a, b, b)
        self.assertEqual(b.request('POST', '/write?db=d&rp=r&precision=s', hosts, {'User-Agent': 'InfluxDBClient'})[0], 204)
        self.expect_count(103)
        wait_for('the copies are counted', lambda: self.stat(b, 'copies') == 102)
        self.assertIn('left out 102 points of the database "d" as copies', b.client('kapacitor', 'explain', '-wait', '0s', 'sum')[1])
        with ThreadPoolExecutor(8) as pool, socket.socket(type=socket.SOCK_DGRAM) as udp:
            list(pool.map(lambda _: write('m v=1 2', b), range(40)))
            for _ in range(5):
                udp.sendto(b'm v=1 3', ('127.0.0.1', a.udp))
        wait_for('the datagrams', lambda: self.sum_at(a) >= self.total + 45)
        write('m v=1', a, b, a, b)
        self.expect_count(49)

        a.kill(signal.SIGSTOP)
        with self.assertRaises(OSError):
            a.request('POST', '/write?db=d&rp=r&precision=s', 'm v=1 4', timeout=0.1)
        a.kill(signal.SIGCONT)
        write('m v=1 4', a, a)
        self.expect_count(2)
        for member in a, b:
            member.stop()
            member.start()
            wait_for('it is ready', lambda m=member: m.request('GET', '/ready')[0] == 200 and len(m.running()) == 2)
        write('m v=1 2', b, b, b)  # The first one may repeat a write that the former process has not confirmed.
        self.expect_count(2)

        self.set_equal_points('each')
        write('m v=1 5', a, b, a, b)
        self.expect_count(4)
        self.set_equal_points('once')
        for member in (a, b) * 3:
            member.write('m,host=job v=1\nm v=1 6', 'd', 'r')
        self.expect_count(4)

    def test_a_write_whose_response_may_have_been_lost_can_be_repeated(self):
        """A member cannot tell a frozen peer from the loss of its own network, in which its 204 would not reach the client."""
        a, b = self.make(names=('serverA', 'serverB'))
        self.define('sum', "stream|from().measurement('m')|cumulativeSum('v')|httpOut('out')", 2)
        wait_one_view(self.members)
        with contextlib.closing(a.connect(30)) as connection:
            connection.connect()
            b.kill(signal.SIGSTOP)
            self.addCleanup(b.kill, signal.SIGCONT)
            connection.request('POST', '/write?db=d&rp=r&precision=s', 'm v=1 1')
            self.assertEqual(connection.getresponse().status, 204)
        wait_for('it misses the other one', lambda: a.statuses() != dict.fromkeys(a.statuses(), 'alive'))
        # These writes show that the member's network works, so only the first one is a copy.
        for line in 'm v=1 1', 'm v=1 1', 'm v=10 2', 'm v=10 2', 'm v=1000 3':
            a.write(line, 'd', 'r', 's')
        wait_for('the last point', lambda: (self.sum_at(a) or 0) > 1000)
        self.assertEqual(self.sum_at(a), 1022)

    def test_a_point_counts_once_whoever_is_sent_it(self):
        """All members, one, or some; with forwarding and without; and, with `equal-points once`, again to one that has answered."""
        members = self.make()
        sink = Sink()
        self.addCleanup(sink.close)
        self.define('sum', COUNT, 3)
        self.define('alert', f"""stream|from().measurement('m').groupBy('id')|alert().id('{{{{ index .Tags "id" }}}}')
            .crit(lambda: "v" > 1).post('{sink.url}')""", 3)
        lines = [f'm,id=a v={1 + i % 2} {i + 1}' for i in range(40)] + ['m,id=b v=0 41', 'm,id=b v=0 42']
        for i, line in enumerate(lines):
            for member in members[:1 + i % 3]:
                member.write(line, 'd', 'r', 's')
        self.set_equal_points('once')
        members[0].client('kapacitor-ctl', 'forwarding', 'off', 'd')
        for member in members:
            wait_for('all know', lambda m=member: 'd' not in m.client('kapacitor-ctl', 'forwarding', 'list')[1])
        alerts = wait_for('the alerts', lambda: len(sink.all()) >= 39 and sink.all())
        members[1].write('\n'.join(lines), 'd', 'r', 's')
        for line in ('m,id=b v=1 50', 'm,id=b v=0 51', 'm,id=b v=0 52'):
            for member in members:
                member.write(line, 'd', 'r', 's')
        for member in members:
            wait_for(f'{member.hostname} counts each once', lambda m=member: self.sum_at(m) == 61)
        for member in members:
            member.write('m,id=a v=2 60', 'd', 'r', 's')
        wait_for('the marker', lambda: sink.all()[-1].event['time'] == '1970-01-01T00:01:00Z')
        wait_settled(members)
        self.assertEqual(len(sink.all()), len(alerts) + 1, 'known points raise no alerts')

    @soak_only
    def test_influxdb_gets_each_point_once_and_all_when_the_sender_dies(self):
        self.check_influxdb(lambda i: [self.members[i % 2]])

    def test_influxdb_gets_each_point_once_when_all_members_are_sent_it(self):
        self.check_influxdb(lambda i: self.members, forwarding=False)

    def check_influxdb(self, receivers, forwarding=True):
        influx = Taker(token='t')
        self.addCleanup(influx.stop)
        self.make(names=('serverA', 'serverB'), config=f'''
[[influxdb]]
  enabled = true
  name = "x"
  urls = ["{influx.url}"]
  token = "t"
  disable-subscriptions = true
''')
        if not forwarding:
            self.members[0].client('kapacitor-ctl', 'forwarding', 'off', 'd')
            for member in self.members:
                wait_for('all know', lambda m=member: 'd' not in m.client('kapacitor-ctl', 'forwarding', 'list')[1])
        self.define('copy', "stream|from().measurement('m')|influxDBOut().database('out').flushInterval(100ms)", 2)
        for i in range(100):
            for member in receivers(i):
                member.write(f'm,host=h v={i} {i + 1}\n', 'd', 'r', 's')
        wait_for('all are there', lambda: influx.values() == list(range(100)))
        sent = lambda m: m.stats('kapacitor_influxdb')['points_written']  # noqa: E731
        wait_for('one has sent them', lambda: sorted(map(sent, self.members)) == [0, 100])
        other, sender = sorted(self.members, key=sent)
        influx.refuses = True
        for i in range(100, 150):
            for member in [sender] if forwarding else self.members:
                member.write(f'm,host=h v={i} {i + 1}\n', 'd', 'r', 's')
        wait_for('it is refused', lambda: 'write failed' in sender.log.read_text())
        sender.kill()
        influx.refuses = False
        other.write('m,host=h v=150 151\n', 'd', 'r', 's')
        # what was on its way from the one that died may have arrived as well: InfluxDB stores equal points once
        wait_for('the other one goes on where it stopped', lambda: sorted(set(influx.values())) == list(range(151)), 30)

    def test_points_go_where_the_task_is_and_get_one_time(self):
        a, b, c = self.make(redundancy=1)
        self.define('sum', COUNT, 1)
        for i in range(30):
            (a, b, c)[i % 3].write(f'm v={i}\n', 'd', 'r', 's')
            time.sleep(0.01)
        holder = next(m for m in (a, b, c) if 'sum' in m.running())
        time.sleep(1.1)
        a.write('m v=0\n', 'd', 'r', 's')
        time.sleep(1.1)
        a.write('m v=0\n', 'd', 'r', 's')
        wait_for('it has seen all', lambda: self.sum_at(holder) == sum(range(30)))

    def test_points_of_listeners_and_scrapers_reach_all_once(self):
        target = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Target)
        threading.Thread(target=target.serve_forever, daemon=True).start()
        self.addCleanup(target.server_close)
        self.addCleanup(target.shutdown)
        members = self.make(config=f'''
[[udp]]
  enabled = true
  bind-address = "127.0.0.1:UDP_PORT"
  database = "d"
  retention-policy = "r"

[[static-discovery]]
  enabled = true
  id = "one"
  targets = ["127.0.0.1:{target.server_port}"]

[[scraper]]
  enabled = true
  name = "one"
  db = "d"
  rp = "r"
  scrape-interval = "250ms"
  discoverer-id = "one"
  discoverer-service = "static-discovery"
''')
        self.define('sum', COUNT, 3)
        self.define('last', "stream|from().measurement('requests_total')|eval(lambda: \"value\").as('v')|httpOut('out')", 3)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
            for first, by in (0, members[0]), (200, members[1]):
                for i in range(first, first + 200):
                    s.sendto(f'm v={i}i {i + 1}000000000'.encode(), ('127.0.0.1', by.udp))
                    time.sleep(0.001)
                s.sendto(f'm v=0i {i + 1}100000000\nm v=0i {i + 1}200000000'.encode(), ('127.0.0.1', by.udp))
                for member in members:
                    wait_for(f'{member.hostname} has seen all', lambda m=member: self.sum_at(m) == sum(range(first + 200)))
        before, began = Target.asked, time.time()
        wait_for('eight scrapes', lambda: Target.asked >= before + 8)
        asked = (Target.asked - before) / (time.time() - began)
        self.assertLess(asked, 6, 'one member asks, four times a second')
        for member in members:
            wait_for(f'{member.hostname} has the samples', lambda m=member: (self.sum_at(m, 'last') or 0) > before)

    @soak_only
    def test_good_lines_of_a_bad_write_reach_all_once(self):
        a, b, c = self.make()
        self.define('sum', COUNT, 3)
        sent = self.stat(a, 'sent')
        for _ in range(20):
            with self.assertRaises(Failed):
                a.write('nonsense\n', 'd', 'r', 's')
        self.assertEqual(self.stat(a, 'sent'), sent)
        with self.assertRaisesRegex(Failed, "(?s)400 .*partial write: unable to parse 'nonsense'"):
            a.write('m v=1i 1\nnonsense\nm v=2u 2\nm v=NaN 3\nm v=4i 4\n', 'd', 'r', 's')
        b.write('m v=0i 5\n', 'd', 'r', 's')
        b.write('m v=0i 6\n', 'd', 'r', 's')
        for member in (a, b, c):
            wait_for(f'{member.hostname} has seen the good ones', lambda m=member: self.sum_at(m) == 7)
        for member in (b, c):
            self.assertNotIn('a forwarded write was refused', member.log.read_text())

    @soak_only
    def test_alerts_with_a_member_that_is_killed_while_others_are_written_to(self):
        a, b, c = self.make()
        sink = Sink()
        self.addCleanup(sink.close)
        self.define('task', ALERT, 3)
        a.post('/alerts/topics/t/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': sink.url}})
        for member in self.members:
            wait_for('the handler is there', lambda m=member: m.get('/alerts/topics/t/handlers')['handlers'])
        sent, rng = 0, make_random()

        def send(member):
            nonlocal sent
            sent += 1
            member.write(f'm,id=e{sent} v=1 {sent}\n', 'd', 'r', 's')

        for _ in range(50):
            send(rng.choice((a, b, c)))
        c.kill(signal.SIGKILL)
        began = time.monotonic()
        for _ in range(50):
            send(rng.choice((a, b)))
        took = time.monotonic() - began
        self.assertLess(took, 8, 'who is gone is waited for at most once')
        c.start()
        self.cluster.wait_alive()
        wait_for('it runs the task again', lambda: self.copies('task') == 3, 20)
        for _ in range(50):
            send(rng.choice((a, b, c)))
        wait_for('all arrive', lambda: len({d.event['id'] for d in sink.all()}) == sent, 20)
        wait_settled(self.members)
        self.assertLessEqual(len(duplicates(sink.all())), 1)  # what was in flight at the kill

    def finish(self, at, total):
        """Later points bring the last windows out; a task that has just moved says nothing before the next one."""
        def all_have_it():
            nonlocal at
            at += 1
            self.members[0].write(f'm v=0 {at}\n', 'd', 'r', 's')
            return [self.sum_at(m) for m in self.members] == [total] * len(self.members)
        wait_for('all have counted all', all_have_it, 30, 0.3)

    def test_a_member_that_is_paused_gets_what_it_missed(self):
        a, b, c = self.make()
        self.define('sum', COUNT, 3)
        a.write('m v=1 1\n', 'd', 'r', 's')
        c.process.send_signal(signal.SIGSTOP)
        began = time.monotonic()
        for i in range(2, 40):
            (a, b)[i % 2].write(f'm v=1 {i}\n', 'd', 'r', 's')
            time.sleep(0.07)
        self.assertLess(time.monotonic() - began, 12 if SOAK else 30, 'who does not answer is waited for at most once by each')
        c.process.send_signal(signal.SIGCONT)
        self.finish(40, 39)

    def test_what_any_member_answers_reaches_all_while_they_are_restarted(self):
        """As behind a balancer: a write that one member does not take goes to the next."""
        members = self.make()
        self.define('sum', COUNT, 3)
        at, stop = 0, threading.Event()

        def feed():
            nonlocal at
            while not stop.wait(0.02):
                at += 1
                for i in range(at, at + 1000):
                    try:
                        members[i % 3].write(f'm v=1 {at}\n', 'd', 'r', 's')
                        break
                    except (OSError, Failed):
                        time.sleep(0.01)
        flow = threading.Thread(target=feed)
        flow.start()
        try:
            for member in members:
                self.assertEqual(member.stop(), 0)
                member.start()
                self.cluster.wait_alive()
                wait_for('it runs the task again', lambda: self.copies('sum') == 3, 20)
        finally:
            stop.set()
            flow.join()
        self.finish(at, at)

    def test_one_of_five_is_replaced_behind_a_balancer(self):
        """Each answered point reaches all members, and status reports no problem afterwards."""
        a, old, *_ = members = self.make(names=[f'server{c}' for c in 'ABCDE'])
        self.define('count', "stream|from().measurement('m')|cumulativeSum('v')|httpOut('out')", 5)
        answered, done, turn = [], threading.Event(), itertools.count()

        def feed():
            while not done.wait(0.02):
                with contextlib.suppress(OSError, Failed, http.client.HTTPException):
                    members[next(turn) % len(members)].write(f'm v=1 {len(answered) + 1}', 'd', 'r', 's')
                    answered.append(True)
        new = Member(BUILD, self.cluster.folder, 'serverF').start()
        feeder = threading.Thread(target=feed, daemon=True)
        feeder.start()
        a.client('kapacitor-ctl', 'member', 'add', new.rpc_address)
        members.append(new)
        wait_for('the new member runs the task', lambda: 'count' in new.running())
        a.client('kapacitor-ctl', 'member', 'remove', old.member_id)
        old.stop()
        rest = [m for m in members if m is not old]
        wait_one_view(rest)
        enough = len(answered) + 10 * len(rest)
        wait_for('each member has taken more writes', lambda: len(answered) > enough, 30)
        done.set()
        feeder.join()
        a.write(f'm v=1 {len(answered) + 1}', 'd', 'r', 's')
        for member in rest:
            wait_for(f'{member.hostname} has all points',
                     lambda m=member: m.get('/tasks/count/out')['series'][0]['values'][0][1] == len(answered) + 1)
            wait_for(f'{member.hostname} reports no problem', lambda m=member: m.client('kapacitor-ctl', 'status', check=False)[0] == 0)

    @soak_only
    def test_what_each_member_is_sent_comes_late_and_in_no_order(self):
        """Without forwarding: 40 writers bring at once what a member missed while it was restarted, as InfluxDB does."""
        members = self.make()
        self.define('kept', COUNT, 3, db='e')

        def give(at, to, v=1):
            for member in to:
                member.write(f'm v={v} {at}\n', 'e', 'r', 's')
        for at in range(1, 21):
            give(at, members)
        late = members[2]
        self.assertEqual(late.stop(), 0)
        for at in range(21, 61):
            give(at, members[:2])
        late.start()
        self.cluster.wait_alive()
        wait_for('it runs the task again', lambda: self.copies('kept') == 3, 20)
        with ThreadPoolExecutor(40) as writers:
            list(writers.map(lambda at: give(at, [late]), make_random().sample(range(21, 61), 40)))

        def all_have_it():
            nonlocal at
            at += 1
            give(at, members, 0)
            return [self.sum_at(m, 'kept') for m in members] == [60] * 3
        wait_for('each point counts once', all_have_it, 30, 0.3)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
