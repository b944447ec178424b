#!/usr/bin/env python3
"""Takes the manual's screenshots of the console, in Chromium, during the example outage of outage.py,
those of the tutorial for the browser, and those of two mails at the width of a phone.
The pictures have the font Inter, which `scripts/install-packages all` installs.

usage: screenshots.py BUILD FOLDER
"""
import contextlib
import html
import math
import pathlib
import sys
import time
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'e2e'))
from browser import Browser  # noqa: E402
from cluster import EDITION, Cluster, Sink, wait_for  # noqa: E402
from mailbox_server import Mailbox  # noqa: E402
from outage import run_outage  # noqa: E402
from telegraf import Host  # noqa: E402

MAIL_RULE = '''dbrp "telegraf"."autogen"
stream|from().measurement('disk').groupBy('host')|default().tag('runbook_url', 'https://wiki.example.org/disk')
    |stateDuration(lambda: "used_percent" > 95).unit(1m)
    |alert().id('{{ .TaskName }}:{{ .Tags.host }}').crit(lambda: "state_duration" >= 5).email('ops@example.org')
'''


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


def picture_screens(member, browser, folder):
    incident = max(member.get('/alerts/incidents')['incidents'], key=lambda i: i['open'])
    for name, path, height, text in (('alerts', f'/?fold={incident["id"]}', 960, 'What happened'),
                                     ('why', '/tasks/disk?why=disk:db-07', 760, 'Condition'), ('oncall', '/oncall', 560, 'eva')):
        browser.screen(1440, height, False)
        browser.open(member.url + path)
        browser.sees(text, seconds=30)
        time.sleep(3)  # The plots are loaded last.
        browser.eval('document.activeElement.blur()')
        browser.shot(str(folder / f'{name}.png'))


def picture_tutorial(build, browser, folder):
    """Follows docs/start/browser.md."""
    def take(name):
        browser.until('!document.querySelector("[aria-busy=true]")', 20)
        time.sleep(2)
        browser.eval('document.activeElement.blur()')
        browser.shot(str(folder / f'browser-{name}.png'))

    def collect(time_s):
        for number, host in enumerate(hosts):
            host.cores = [35 + 22 * number + 8 * math.sin(time_s / 500 + number) + 3 * math.sin(time_s / 70)] * 2
        member.write(''.join(host.collect(time_s) for host in hosts), 'telegraf')
    hosts = [Host('web-1'), Host('web-2')]
    with contextlib.closing(Sink()) as sink, Cluster(build, ('localhost',), '[backtest]\nlow-priority = false\n', EDITION) as cluster:
        member, = cluster.start().members
        browser.screen(1200, 560, False)
        browser.open(member.url)
        browser.sees('outputs.influxdb')
        take('start')
        for age in range(3600, 0, -30):
            collect(time.time() - age)
        browser.sees('Data arrive')
        browser.resize(1200, 860)
        browser.click('a::-p-text(New rule)')
        browser.click('a::-p-text(Above or below a limit)')
        browser.sees('0 alerts')
        browser.click('#value-warn')
        browser.press('Control+a')
        browser.type('44')
        browser.sees('1 alert')
        browser.click('button::-p-text(New handler)')
        browser.click('[name=url]')
        browser.type(sink.url)
        browser.click('button::-p-text(Save and send a test message)')
        browser.sees('accepted a test message')
        take('rule')
        browser.click('.screen-header .primary')
        browser.click('button::-p-text(Save and enable)')
        browser.sees('Your name')
        browser.type('ann\n')
        browser.sees('cpu_limit runs.')
        wait_for('the task runs', member.running)
        collect(time.time())
        wait_for('the alert', lambda: len(sink.all()) > 1)
        browser.resize(1200, 620)
        browser.open(member.url + '/alerts/ops/cpu_limit:web-2')
        browser.sees('Acknowledge')
        take('alert')


def main():
    build, folder = sys.argv[1], pathlib.Path(sys.argv[2]).resolve()
    folder.mkdir(exist_ok=True)
    browser = Browser()
    try:
        picture_mails(build, browser, folder / 'mail.png')
        picture_tutorial(build, browser, folder)
        with run_outage(build) as cluster:
            picture_screens(cluster.members[0], browser, folder)
    finally:
        browser.end()


if __name__ == '__main__':
    main()
