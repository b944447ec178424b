#!/usr/bin/env python3
"""Takes the manual's screenshots of the console, in Chromium, from three members with two hours of example data,
and those of two mails at the width of a phone.

usage: screenshots.py BUILD FOLDER
"""
import html
import math
import pathlib
import sys
import time
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'e2e'))
from browser import Browser  # noqa: E402
from cluster import Cluster, Sink, wait_for  # noqa: E402
from mailbox_server import Mailbox  # noqa: E402

RULE = '''dbrp "telegraf"."autogen"

stream
    |from()
        .measurement('{measurement}')
        .groupBy('host', 'site')
    |alert()
        .id('{{{{ index .Tags "host" }}}}')
        .message('{{{{ index .Fields "{field}" | printf "%.0f" }}}} % {what}')
        .warn(lambda: "{field}" > 85.0)
        .crit(lambda: "{field}" > 95.0)
        .stateChangesOnly()
        .topic('{measurement}')
'''
RULES = {'disk': ('used_percent', 'of the disk is used'), 'cpu': ('usage_user', 'of the processor is busy'),
         'ping': ('percent_packet_loss', 'of the packets are lost')}
HOSTS = {**{f'web-{i:02}': 'ams' for i in range(1, 9)}, **{f'db-{i:02}': 'fra' for i in range(1, 9)},
         **{f'app-{i:02}': 'lon' for i in range(1, 9)}}
FILES = {'people/ann.yaml': 'contacts: [{kind: post, options: {url: "URL"}}]',
         'people/ben.yaml': 'contacts: [{kind: post, options: {url: "URL"}}]',
         'schedules/ops.yaml': "rotations: [{people: [ann, ben], change: 'mon 09:00', from: 2024-01-01}]",
         **{f'handlers/{topic}-page.yaml': f'{{topic: {topic}, id: page, kind: oncall, match: level() == CRITICAL, options: {{schedule: ops}}}}'
            for topic in RULES},
         **{f'tasks/{name}.tick': RULE.format(measurement=name, field=field, what=what) for name, (field, what) in RULES.items()}}
MAIL_RULE = '''dbrp "telegraf"."autogen"
stream|from().measurement('disk').groupBy('host')|default().tag('runbook_url', 'https://wiki.example.org/disk')
    |stateDuration(lambda: "used_percent" > 95).unit(1m)
    |alert().id('{{ .TaskName }}:{{ .Tags.host }}').crit(lambda: "state_duration" >= 5).email('ops@example.org')
'''


def value(measurement, host, minutes_ago):
    wave = math.sin(minutes_ago / 4 + sum(host.encode()))
    if (measurement, host) == ('disk', 'db-07'):
        return 97 - minutes_ago / 4
    if (measurement, host) == ('cpu', 'app-03') and minutes_ago < 22:
        return 90 + 2 * wave
    if measurement == 'ping':
        return 100 if HOSTS[host] == 'ams' and host != 'web-08' and minutes_ago < 3 else 0
    return 45 + 8 * wave


def fill(cluster, sink):
    first = cluster.members[0]
    for name, text in FILES.items():
        file = cluster.folder / 'definitions' / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text.replace('URL', sink.url))
    first.client('kapacitor', 'apply', str(cluster.folder / 'definitions'))
    for member in cluster.members:
        wait_for('the tasks run', lambda m=member: all(m.get(f'/tasks/{name}')['executing'] for name in RULES), 60)
    now = int(time.time())
    for ago in range(120, -1, -1):
        lines = ''.join(f'{name},host={host},site={site} {field}={value(name, host, ago):.1f} {now - 60 * ago}\n'
                        for name, (field, _) in RULES.items() for host, site in HOSTS.items())
        for member in cluster.members:
            member.write(lines, 'telegraf', 'autogen', 's')
    wait_for('the alerts are three incidents', lambda: len(first.get('/alerts/incidents')['incidents']) == 3 and
             first.get('/alerts/events')['total'] == 9 and sink.all(), 60)
    first.client('kapacitor', 'alerts', 'ack', '-by', 'ann', '-note', 'new disk is on its way', 'disk/db-07')


def picture_mails(build, browser, file):
    with Mailbox() as mailbox, Cluster(build, ('server',), mailbox.config) as cluster:
        member, = cluster.members
        member.config.write_text(member.config.read_text().replace('[http]', f'[http]\nconsole-url = "{member.url}"'))
        cluster.start()
        member.post('/tasks', {'id': 'disk', 'status': 'enabled', 'script': MAIL_RULE})
        wait_for('the task runs', member.running)
        now, page = int(time.time()), '<body style="margin:0;padding:12px;display:flex;gap:12px;background:#e1e4e8">'
        for state, used, minutes_ago in ('CRITICAL', 97.2, (30, 25)), ('Resolved', 71.4, (0,)):
            for ago in minutes_ago:
                member.write(f'disk,host=db-07,path=/var,site=fra used_percent={used} {now - 60 * ago}', 'telegraf', 'autogen', 's')
            _, body = mailbox.read(f'{state}: disk:db-07, used_percent is {used}')
            page += f'<iframe width="360" height="520" style="border:0;background:white" srcdoc="{html.escape(body)}"></iframe>'
    browser.screen(756, 544, False)
    browser.open('data:text/html;charset=utf-8,' + urllib.parse.quote(page))
    browser.shot(str(file))


def main():
    build, folder = sys.argv[1], pathlib.Path(sys.argv[2]).resolve()
    folder.mkdir(exist_ok=True)
    sink, browser = Sink(), Browser()
    try:
        picture_mails(build, browser, folder / 'mail.png')
        with Cluster(build) as cluster:
            fill(cluster.start().join(), sink)
            for name, path, height, text in (('alerts', '/', 520, 'web-07'), ('why', '/tasks/disk?why=db-07', 700, 'used_percent'),
                                             ('oncall', '/oncall', 510, 'ben')):
                browser.screen(1200, height, False)
                browser.open(cluster.members[0].url + path)
                browser.sees(text, seconds=30)
                browser.eval('document.activeElement.blur()')
                browser.shot(str(folder / f'{name}.png'))
    finally:
        browser.end()
        sink.close()


if __name__ == '__main__':
    main()
