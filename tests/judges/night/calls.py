"""A night of phone calls, in each of which the leader is killed. Ann never answers, so ben must be called, and he presses 1."""
import random
import signal
import threading
import time

from endpoint import Request, Response
from members import API, DOWN, Broken, Cluster, Member, wait_until
from network import HUB
from twilio_service import Notification, Twilio
from verdict import Verdict

PHONES = {'ann': '+12025550111', 'ben': '+12025550122'}
# When the leader is killed: before it calls ann; while Twilio has that request, and then drops or accepts it; while her phone
# rings; or while ben listens.
MOMENTS = 'waiting', 'dropped', 'accepted', 'ringing', 'listening'
PATIENCE = 60  # seconds
SCRIPT = """stream|from().measurement('m').groupBy('host')|alert().id('{{ .Tags.host }}').crit(lambda: "v" > 0).topic('ops')"""


class Exchange(Twilio):
    """Can keep one request without a response."""

    def __init__(self, host: str) -> None:
        self.fate = ''  # of the next request: dropped or accepted
        self.arrived, self.released = threading.Semaphore(0), threading.Semaphore(0)
        super().__init__(host=host)

    def receive(self, request: Request) -> Response:
        fate, self.fate = self.fate, ''
        response = None if fate == 'dropped' else super().receive(request)
        if fate:
            self.arrived.release()
            self.released.acquire()
        return response


class CallNight:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.r = cluster, random.Random(seed)
        self.twilio = Exchange(cluster.network.address[HUB])

    def running(self) -> list[Member]:
        return [m for m in self.cluster.members if m.well]

    def set_up(self) -> None:
        urls = ', '.join(f'http://{self.cluster.network.address[m.name]}:9092' for m in self.cluster.members)
        self.cluster.form(f'[http]\nconsole-url = "{urls}"\n{self.twilio.config}call-interval = "1s"\n')
        for path, body in (
                *(('oncall/people', {'id': name, 'contacts': [{'kind': 'twilio', 'options': {'to': to, 'call': True}}]}) for name, to in PHONES.items()),
                ('oncall/schedules', {'id': 'team', 'rotations': [{'people': ['ann']}], 'steps': [{'notify': 'on-call'}, {'notify': 'ben', 'after': '8s'}]}),
                # Without a handler, the server's own problems would ring the phones too.
                ('alerts/topics/kapacitor/handlers', {'id': 'drop', 'kind': 'publish', 'options': {'topics': []}}),
                ('alerts/topics/ops/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'team'}}),
                ('tasks', {'id': 'm', 'dbrps': [{'db': 'd', 'rp': 'autogen'}], 'script': SCRIPT, 'status': 'enabled'})):
            status, text = self.cluster.members[0].call('POST', f'{API}/{path}', body)
            if status // 100 != 2:
                raise Broken(f'POST {path} gets {status} {text}')

    def write(self, hosts: list[str], value: int) -> None:
        lines = ''.join(f'm,host={host} v={value} {time.time_ns()}\n' for host in hosts)
        wait_until('a write is accepted', lambda: self.r.choice(self.running()).call('POST', '/write?db=d&rp=autogen', lines)[0] == 204, PATIENCE)

    def find_calls(self, person: str, host: str) -> list[Notification]:
        return [call for call in self.twilio.sent if call.to == PHONES[person] and host in call.text]

    def await_calls(self, person: str, hosts: list[str]) -> set[Notification]:
        wait_until(f'{person} is called about {hosts}', lambda: all(self.find_calls(person, host) for host in hosts), PATIENCE)
        return {self.find_calls(person, host)[-1] for host in hosts}

    def await_owners(self, owners: dict[str, str]) -> None:
        wait_until(f'each member lists the open alerts {owners}', lambda: all(
            {e['id']: e.get('by', {}).get('name') for e in m.get('/alerts/events')['events']} == owners for m in self.running()), PATIENCE)

    def play_outage(self, moment: str, hosts: list[str]) -> None:
        self.cluster.wait_for_tasks({'m'})
        leader = self.cluster.ranked('ops')[0]

        def kill_at(*moments: str) -> None:
            if moment in moments:
                leader.trouble = DOWN
                leader.end(signal.SIGKILL)
        is_held = moment in ('dropped', 'accepted')
        self.twilio.fate = moment * is_held
        self.write(hosts, 1)
        time.sleep(self.r.uniform(0, 1.5))
        if is_held and not self.twilio.arrived.acquire(timeout=PATIENCE):
            raise Broken(f'nobody is called about {hosts}')
        kill_at('waiting', 'dropped', 'accepted')
        if is_held:
            self.twilio.released.release()
        calls = self.await_calls('ann', hosts)
        kill_at('ringing')
        for call in calls:
            call.end('no-answer')
        calls = self.await_calls('ben', hosts)
        kill_at('listening')
        for call in calls:
            if 'Press 1' in call.press('1'):
                call.press('1')
        self.await_owners(dict.fromkeys(hosts, 'ben'))
        leader.start(ready=True)
        self.cluster.settle()
        self.write(hosts, 0)
        self.await_owners({})

    def play(self, verdict: Verdict) -> None:
        self.set_up()
        # A call names up to three alerts.
        outages = {moment: [f'{moment}-{i}' for i in range(self.r.randint(1, 3))] for moment in self.r.sample(MOMENTS, len(MOMENTS))}
        for moment, hosts in outages.items():
            self.play_outage(moment, hosts)
        for moment, hosts in outages.items():
            for person in PHONES:
                may_repeat = moment == 'listening' if person == 'ben' else moment in ('waiting', 'accepted', 'ringing')
                if (count := max(len(self.find_calls(person, host)) for host in hosts)) > 1 + may_repeat:
                    verdict.find('a call is repeated', f'{person} is called {count} times about {hosts}')
        for call in (c for c in self.twilio.sent if 'Resolved' in c.text):
            verdict.find('a recovery rings', call.text)
        verdict.notes.append(f'{len(outages)} leaders killed, {len(self.twilio.sent)} calls')
