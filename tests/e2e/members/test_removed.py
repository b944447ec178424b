"""A server that was removed from its cluster and keeps running, with and without `join`."""
import datetime
import json
import pathlib
import signal
import sys
import time
import unittest

from cluster import Cluster, Sink, soak_only, wait_delivered, wait_equal, wait_for, wait_one_view, wait_settled
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'
SECONDS = 3     # The lifetime of a posted alert, and the interval of the heartbeat.


def make_post():
    ends = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=SECONDS)
    return [{'labels': {'alertname': 'DiskFull'}, 'endsAt': ends.isoformat()}]


class Removed(unittest.TestCase):
    def start(self, with_join):
        """Starts two members with a task from the load directory and an open alert. Only the second calls an outgoing heartbeat."""
        self.cluster = self.enterContext(Cluster(BUILD, ('staying', 'removed')))
        self.staying, self.removed = members = self.cluster.members
        self.sink, self.calls = Sink(), []
        outside = Endpoint(lambda request: self.calls.append(request) or 200)
        self.addCleanup(self.sink.close)
        self.addCleanup(outside.close)
        load = self.cluster.folder / 'load'
        (load / 'tasks').mkdir(parents=True)
        (load / 'tasks/cpu.tick').write_text(f'''dbrp "machine"."autogen"\nstream|from()|alert().id('cpu').crit(lambda: TRUE).post('{self.sink.url}')''')
        self.removed.write_config(f'[heartbeat]\n  url = "{outside.url}"\n  interval = "1s"\n  data-timeout = "0s"\n')
        for member in members:
            text = member.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{load}"')
            seeds = f'  join = ["{self.staying.rpc_address}", "{self.removed.rpc_address}"]\n' if with_join else ''
            member.config.write_text(text.replace('[cluster]\n', f'[cluster]\n{seeds}'))
        self.cluster.start()
        if not with_join:
            self.cluster.join()
        self.cluster.wait_alive(seconds=30)
        wait_one_view(members)
        for member in members:
            wait_for('the task runs', member.running, 30)
        self.staying.post('/alerts/topics/alertmanager/handlers', self.make_handler('hook'))
        wait_for('the handler has spread', lambda: self.removed.get('/alerts/topics/alertmanager/handlers/hook'))
        self.create_alert(self.staying)
        wait_for('the alert is sent', self.sink.all)
        wait_delivered(members)

    def make_handler(self, name):
        return {'id': name, 'kind': 'post', 'options': {'url': self.sink.url}}

    def create_alert(self, member):
        wait_for('the alert is accepted', lambda: member.request('POST', '/v2/alerts', {'message': 'Down', 'alias': 'shop'})[0] == 202)

    def remove(self):
        """Removes the member while it has an alert that is about to expire, and a heartbeat that is about to be overdue."""
        self.assertEqual(self.staying.request('PUT', f'{API}/alerts/heartbeats/job', {'interval': f'{SECONDS}s', 'topic': 'alertmanager'})[0], 200)
        self.assertEqual(self.staying.request('POST', '/api/v2/alerts', make_post())[0], 200)
        wait_for('it has the heartbeat', lambda: self.removed.get('/alerts/heartbeats/job'))
        self.assertIn("no member has the ID, the address or the host 'other'", self.staying.client('kapacitor', 'member', 'remove', 'other', check=False)[1])
        self.assertNotIn('warning', self.staying.client('kapacitor', 'member', 'remove', self.removed.member_id)[1])
        wait_for('it has disabled its task', lambda: self.removed.get('/tasks/cpu')['status'] == 'disabled')
        self.removed_at = time.time()

    def list_sent(self):
        """Returns what the removed server has sent since its removal."""
        return [(d.event['id'], d.event['level']) for d in self.sink.all() if d.member == 'removed' and d.at > self.removed_at]

    def check_refusals(self):
        answer = {'by': 'ann', 'alerts': [{'topic': 'alertmanager', 'id': 'opsgenie:shop'}]}
        for method, path, body in (('GET', '/ready', None), ('POST', '/write?db=machine&rp=autogen', 'cpu v=1'), ('POST', '/api/v2/alerts', make_post()),
                                   ('POST', '/v2/alerts', {'message': 'Down'}), ('POST', f'{API}/alerts/ping/job', ''),
                                   *(('POST', f'{API}/alerts/{action}', answer) for action in ('take', 'end'))):
            status, text = self.removed.request(method, path, body)
            self.assertEqual((path, status, 'was removed from its cluster' in text), (path, 503, True))
        wait_for('status says what to do', lambda: 'member add' in self.removed.client('kapacitor', 'status', check=False)[1])
        status = self.removed.client('kapacitor', 'status', check=False)[1]
        self.assertRegex(status, r'What to do: .*stop it.*ServerRemoved')
        self.assertNotIn('Stop no other member', status)
        self.assertEqual(self.removed.client('kapacitor', 'alert', 'list')[1].count('warning: this server was removed'), 1)
        self.assertEqual(self.removed.cluster()['state'], 'uninitialized')

    def wait_ready(self):
        wait_for('it is ready', lambda: self.removed.request('GET', '/ready')[0] == 200, 30)

    def test_it_refuses_and_sends_nothing_until_it_is_added_again(self):
        self.start(with_join=False)
        self.remove()
        self.check_refusals()
        self.removed.stop()
        ncalls = len(self.calls)
        self.removed.start()
        self.check_refusals()
        time.sleep(SECONDS + 2)
        self.assertEqual((self.list_sent(), len(self.calls), self.removed.get('/tasks/cpu')['status']), ([], ncalls, 'disabled'))

        self.staying.client('kapacitor', 'member', 'add', self.removed.rpc_address)
        self.wait_ready()
        wait_for('it runs the task', self.removed.running)
        self.assertNotIn('warning', self.removed.client('kapacitor', 'alert', 'list')[1])
        self.staying.kill()
        self.removed.write('cpu v=1')
        wait_for('it sends alerts', lambda: ('cpu', 'CRITICAL') in self.list_sent())
        wait_for('it calls the outgoing heartbeat', lambda: len(self.calls) > ncalls)

    def test_a_request_that_has_waited_for_its_return_is_refused_or_pages(self):
        self.start(with_join=False)
        member_id = self.removed.member_id
        self.removed.kill(signal.SIGSTOP)
        wait_for('it is removed', lambda: self.staying.client('kapacitor', 'member', 'remove', member_id, check=False)[0] == 0, 30)
        connection = self.removed.connect(60)
        self.addCleanup(connection.close)
        connection.request('POST', '/v2/alerts', json.dumps({'message': 'Down', 'alias': 'late'}))
        self.removed.kill(signal.SIGCONT)
        if connection.getresponse().status != 503:
            wait_for('the alert is sent', lambda: any(d.event['id'] == 'opsgenie:late' for d in self.sink.all()))

    @soak_only
    def test_with_join_it_is_put_to_work_without_its_old_alerts(self):
        self.start(with_join=True)
        self.remove()
        self.removed.stop()
        (self.removed.folder / 'data/removed').unlink()     # Release 0.6.0 has not written this file.
        self.removed.start()
        wait_for('it learns of its removal', lambda: 'was removed' in self.removed.request('GET', '/ready')[1])
        self.check_refusals()
        self.assertEqual(self.removed.request('DELETE', f'{API}/alerts/heartbeats/job')[0], 204)
        self.check_refusals()

        self.removed.post('/alerts/topics/other/handlers', self.make_handler('other'))
        self.wait_ready()
        self.removed.stop()
        self.removed.start()
        self.wait_ready()
        self.assertEqual(self.removed.client('kapacitor', 'alert', 'list')[1].count('alertmanager'), 0)
        self.create_alert(self.removed)
        wait_equal('it sends the alert as a new one', self.list_sent, [('opsgenie:shop', 'CRITICAL')])
        wait_settled([self.removed])
        self.assertEqual(len(self.staying.statuses()), 1)


class AddedAfterWorkingAlone(unittest.TestCase):
    """Each host has an acknowledged warning in the cluster. Its name says what the removed server then sees of it."""
    ALONE = {'same': [2], 'lower': [1], 'unseen': [], 'higher': [3], 'recovered': [2, 0, 2]}

    def list_alerts(self, member):
        return {alert['id']: (alert['state'], alert['open-since']) for alert in member.get('/alerts/events')['events'] if alert['topic'] == 'hosts'}

    def check_alerts(self, names):
        cluster = self.enterContext(Cluster(BUILD, names))
        cluster.start().join()
        first, single = cluster.members[0], cluster.members[-1]
        sink = Sink()
        self.addCleanup(sink.close)
        first.post('/alerts/topics/hosts/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': sink.url}})
        first.define('cpu', """stream|from().groupBy('host')|alert().id('{{ .Tags.host }}').topic('hosts').stateChangesOnly()
                               .info(lambda: "v" > 0).warn(lambda: "v" > 1).crit(lambda: "v" > 2)""")
        for member in cluster.members:
            wait_for('the task runs', member.running, 30)
        wait_one_view(cluster.members)
        first.write(''.join(f'cpu,host={host} v=2\n' for host in self.ALONE))
        wait_equal('the pages', lambda: len(sink.all()), len(self.ALONE))
        wait_delivered(cluster.members)
        first.client('kapacitor', 'alert', 'ack', '-by', 'ann', *(f'hosts/{host}' for host in self.ALONE))
        before = self.list_alerts(first)
        wait_equal('the alerts on the last member', lambda: self.list_alerts(single), before)

        first.client('kapacitor', 'member', 'remove', single.member_id)
        wait_for('it has disabled its task', lambda: single.get('/tasks/cpu')['status'] == 'disabled')
        single.client('kapacitor', 'task', 'enable', 'cpu')
        wait_for('it works alone', lambda: single.running() and single.request('GET', '/ready')[0] == 200, 30)
        for host, values in self.ALONE.items():
            for value in values:
                single.write(f'cpu,host={host} v={value}')
        wait_equal('its pages', lambda: len(sink.all()), len(self.ALONE) + sum(map(len, self.ALONE.values())))
        wait_delivered([single])

        first.client('kapacitor', 'member', 'add', single.rpc_address)
        wait_one_view(cluster.members)
        for member in cluster.members:
            wait_for('it is ready', lambda: member.running() and member.request('GET', '/ready')[0] == 200, 30)
        first.write('cpu,host=marker v=2')
        wait_for('the marker', lambda: any(d.event['id'] == 'marker' for d in sink.all()))
        wait_settled(cluster.members)
        for member in cluster.members:
            after = self.list_alerts(member)
            self.assertEqual(after.get('unseen'), ('taken', before['unseen'][1]), member.hostname)
            # A failure that the single server has seen begin may be a new one, which nobody has answered.
            for host in 'same', 'lower', 'higher', 'recovered':
                self.assertEqual(after[host][0], 'free', (member.hostname, host))

    def test_a_cluster_of_two_keeps_its_alerts(self):
        self.check_alerts(('serverA', 'serverB', 'serverC'))

    @soak_only
    def test_the_last_member_keeps_its_alerts(self):
        """The log of either server may continue."""
        self.check_alerts(('serverA', 'serverB'))


if __name__ == '__main__':
    unittest.main()
