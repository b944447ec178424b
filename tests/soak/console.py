#!/usr/bin/env python3
"""The console with 10,000 open alerts and 5,000 tasks: how long the server takes for each call, and where the page pauses.

usage: console.py BUILD
environment: ALERTS (10000), TASKS (5000), MEMBERS (1); PAUSE_MS: fails when the page pauses for longer
"""
import http.client
import json
import os
import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'e2e'))
from browser import Browser  # noqa: E402
from cluster import Cluster, wait_for  # noqa: E402

ALERTS, TASKS = int(os.environ.get('ALERTS', '10000')), int(os.environ.get('TASKS', '5000'))
MEMBERS = int(os.environ.get('MEMBERS', '1'))
BASE = '/kapacitor/v1'
RULE = '''stream
    |from().measurement('{}').groupBy(*)
    |alert()
        .id('{{{{ .Group }}}}')
        .message('{{{{ index .Fields "used" }}}} % used')
        .warn(lambda: "used" > 85.0)
        .crit(lambda: "used" > 95.0)
        .stateChangesOnly()
        .topic('rules')
'''
CALLS = {
    'the page': '/',
    'alerts': BASE + '/alerts/events?fold=incident&limit=50&state=free,taken,ended',
    'all alerts': BASE + '/alerts/events?fold=true&limit=1000',
    'what tasks do': BASE + '/activity',
    'all tasks': BASE + '/tasks?fields=status&fields=executing&fields=activity&limit=100000',
    'tasks that watch a host': BASE + '/watching?filter=web-1&limit=10',
    'silences': BASE + '/alerts/silences?limit=100',
    'history': BASE + '/alerts/history?limit=1000',
    'deliveries': BASE + '/alerts/deliveries?done=true&limit=50',
    'what was sent': BASE + '/alerts/deliveries?body=true&result=sent&limit=50',
    'handlers': BASE + '/alerts/handlers',
    'figures': BASE + '/cluster/figures',
}
SEEN = '''new Promise((done) => {
    const look = () => document.body.innerText.includes("%s") ? done(Date.now()) : requestAnimationFrame(look)
    look()
})'''


def define(member):
    connection = http.client.HTTPConnection('127.0.0.1', member.http, timeout=60)
    for i in range(TASKS):
        task = {'id': f'rule-{i}', 'type': 'stream', 'status': 'enabled', 'dbrps': [{'db': 'telegraf', 'rp': 'autogen'}],
                'script': RULE.format('disk' if i == 0 else 'net' if i == 1 else f'm{i}')}
        connection.request('POST', BASE + '/tasks', json.dumps(task))
        answer = connection.getresponse()
        assert answer.read() and answer.status == 200, answer.status
    connection.close()
    # One endpoint takes everything, one nothing.
    member.post('/alerts/topics/rules/handlers', {'id': 'file', 'kind': 'log', 'options': {'path': str(member.folder / 'alerts.log')}})
    member.post('/alerts/topics/rules/handlers', {'id': 'down', 'kind': 'tcp', 'options': {'address': '127.0.0.1:1'}})


def raise_alerts(members):
    """Half of them share a rack with others, and become one row a rack."""
    now = time.time_ns()
    lines = [f'disk,host=db-{i} used={86 + i % 14} {now + i}' for i in range(ALERTS // 2)]
    lines += [f'net,host=web-{i},rack=r{i % 50} used=99 {now + i}' for i in range(ALERTS - len(lines))]
    for member in members:
        member.write('\n'.join(lines), db='telegraf')


def took(member, path):
    """The middle one of five times, in ms, and the bytes of the answer."""
    times, size = [], 0
    for _ in range(5):
        began = time.monotonic()
        status, body = member.request('GET', path, headers={'Accept': 'text/html'} if path == '/' else {}, timeout=60)
        times.append(1000 * (time.monotonic() - began))
        assert status == 200, f'{path}: {status}'
        size = len(body)
    return sorted(times)[2], size


def pauses_of(browser, name, act):
    """The longest task of the page's thread, in ms of processor time."""
    browser.watch()
    act()
    time.sleep(2)
    pauses = browser.pauses()
    longest, parts = pauses[0] if pauses else (0, '')
    print(f'{name:28} {sum(ms >= 50 for ms, _ in pauses):3} pauses over 50 ms, the longest {longest} ms: {parts}', flush=True)
    return longest


def look(members):
    browser = Browser()
    longest = 0
    try:
        browser.screen(1440, 900, False)
        url = members[0].url
        for path in ('/', '/tasks', '/deliveries', '/silences/new?host=web-*', '/cluster'):
            def show(path=path):
                browser.open(url + path)
                browser.until('document.querySelector("main h1, main h2.headline")', 20)
            longest = max(longest, pauses_of(browser, f'open {path}', show))
        browser.open(url + '/')
        browser.until('document.querySelector("main .row")', 20)
        longest = max(longest, pauses_of(browser, 'twenty rows down', lambda: browser.press(*['j'] * 20)))
        longest = max(longest, pauses_of(browser, 'narrow down', lambda: (browser.press('f'), browser.type('host=db-12'), browser.press('Escape'))))
        browser.open(url + '/tasks')
        browser.until('document.querySelector("main table")', 20)
        longest = max(longest, pauses_of(browser, 'narrow tasks down', lambda: (browser.press('f'), browser.type('rule-49'), browser.press('Escape'))))
        browser.open(url + '/')
        browser.until('document.querySelector("main .row")', 20)
        waits = []
        for i in range(5):
            time.sleep(4)  # rows wait while the user types or points
            began = time.time()
            for member in members:
                member.write(f'disk,host=fresh-{i} used=100 {time.time_ns()}', db='telegraf')
            waits.append(browser.eval(SEEN % f'fresh-{i}') - 1000 * began)
        print(f'{"from a point to its row":28} {sorted(waits)[2]:.0f} ms ({min(waits):.0f} to {max(waits):.0f})')
    finally:
        browser.end()
    return longest


def main():
    with Cluster(sys.argv[1], [f'server{i}' for i in range(MEMBERS)]) as cluster:
        cluster.start()
        if MEMBERS > 1:
            cluster.join()
        began = time.monotonic()
        define(cluster.members[0])
        print(f'{TASKS} tasks defined in {time.monotonic() - began:.1f} s', flush=True)
        for member in cluster.members:
            wait_for('all tasks run', lambda m=member: m.get('/cluster/figures')['members'][0]['figures']['tasks-executing'] == TASKS, 120, 0.5)
        raise_alerts(cluster.members)
        counts = wait_for('all alerts are open', lambda: sum((c := cluster.members[0].get('/alerts/events?limit=1')['counts']['free']).values()) >= ALERTS and c, 60)
        print(f'open: {counts}')
        for name, path in CALLS.items():
            ms, size = took(cluster.members[0], path)
            print(f'{name:28} {ms:6.0f} ms {size / 1000:8.0f} KB', flush=True)
        longest = look(cluster.members)
        if longest > float(os.environ.get('PAUSE_MS', 'inf')):
            sys.exit(f'the page paused for {longest} ms')


if __name__ == '__main__':
    main()
