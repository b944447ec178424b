"""A server that was removed from its cluster and keeps running, with and without `join`."""
import datetime
import pathlib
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
        """Starts two members with a task from the load directory and an open alert. Only the second calls an outside heartbeat."""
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
        self.staying.client('kapacitor', 'member', 'remove', self.removed.member_id)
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
        self.staying.kill()
        self.removed.write('cpu v=1')
        wait_for('it sends alerts', lambda: ('cpu', 'CRITICAL') in self.list_sent())
        wait_for('it calls the outside heartbeat', lambda: len(self.calls) > ncalls)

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


if __name__ == '__main__':
    unittest.main()
