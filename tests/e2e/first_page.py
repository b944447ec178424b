"""A reader of docs/start/first-alert.md, in Chromium. Its test and the script that takes its pictures both use it."""
import contextlib
import html
import math
import re
import time
import types
import urllib.request

from cluster import ROOT, Cluster, Failed, Feeder, wait_equal, wait_for
from mailbox_server import Mailbox
from prometheus_site import NodeExporter, Prometheus
from telegraf import Host

TUTORIAL = (ROOT / 'docs/start/first-alert.md').read_text()
STEPS = '[...document.querySelectorAll(".steps > li")].map((li) => li.dataset.progress)'
ADDRESS = 'ann@example.org'


class Reader:
    """Starts the members and a mailbox. `look(name)` is called at each screen that is worth a check or a picture."""

    def __init__(self, stack: contextlib.ExitStack, build, browser, look, names=('serverA', 'serverB', 'serverC')):
        self.stack, self.browser, self.look, self.clicks = stack, browser, look, 0
        self.mailbox = stack.enter_context(Mailbox())
        self.cluster = stack.enter_context(Cluster(build, names, self.mailbox.config + '[backtest]\nlow-priority = false\n'))
        self.member = self.cluster.members[-1]

    def start_members(self, sections=''):
        urls = ', '.join(member.url for member in self.cluster.members)
        for member in self.cluster.members:
            member.config.write_text(member.config.read_text().replace('[http]', f'[http]\nconsole-url = "{urls}"') + sections)
        self.cluster.start().join()
        self.browser.open(self.member.url)

    def click(self, label):
        """Clicks a button or a link, which the tutorial must name."""
        if f'`{label}`' not in TUTORIAL:
            raise Failed(f'the tutorial does not mention {label}')
        self.clicks += 1
        scope = 'dialog[open]' if self.browser.eval('!!document.querySelector("dialog[open]")') else 'body'
        self.browser.click(f'{scope} :is(a, button:enabled)::-p-text({label})')

    def fill(self, selector, text):
        self.clicks += 1
        self.browser.fill(selector, text)

    def wait_for_steps(self, *progresses):
        wait_equal('the progress of the steps', lambda: self.browser.eval(STEPS), list(progresses), 90)

    def start_with_telegraf(self):
        self.start_members()
        self.browser.sees('outputs.influxdb_v2', '[[prometheus]]')
        self.wait_for_steps('todo', 'todo', 'todo', 'todo')
        self.look('empty')
        hosts = [Host('db-1'), Host('web-1')]

        def collect(time_s):
            for number, host in enumerate(hosts):
                host.disk = 62 - 24 * number + 3 * math.sin(time_s / 900 + number)
            return ''.join(host.collect(time_s) for host in hosts)
        self.member.write(''.join(collect(time.time() - age) for age in range(3600, 0, -60)), 'telegraf')
        telegraf = types.SimpleNamespace(write=lambda lines: self.cluster.members[0].write(lines, 'telegraf'))
        self.stack.callback(Feeder([telegraf], lambda: collect(time.time()), every=2).stop)
        self.browser.sees('Data arrive: cpu, disk', seconds=30)

    def start_with_prometheus(self):
        exporter = NodeExporter(self.cluster.folder / 'exporter').start()
        self.stack.callback(exporter.kill)
        prometheus = Prometheus(self.cluster.folder / 'prometheus', exporter).start()
        self.stack.callback(prometheus.kill)
        section = re.search(r'(?s)\[\[prometheus\]\].*?(?=```)', TUTORIAL)[0].replace('http://localhost:9090', prometheus.url)
        self.start_members(section)
        self.browser.sees('Prometheus answers, and scrapes 1 target', seconds=25)

    def add_person(self):
        self.wait_for_steps('done', 'todo', 'todo', 'todo')
        self.browser.sees('Alert on a full disk', seconds=30)
        self.look('steps')
        self.click('Add a person')
        self.fill('[name=id]', 'ann')
        self.fill('[name=to]', ADDRESS)
        self.look('person')
        self.click('Save')
        self.wait_for_steps('done', 'ready', 'todo', 'todo')
        self.browser.until('!document.querySelector("dialog")', 10)  # The step may change before the dialog has closed.

    def make_rule(self, limit=None):
        """`limit` has the selector and the text for another limit than that of the example."""
        self.click('Alert on a full disk')
        self.browser.until('document.querySelector(".chart canvas")', 25)
        if limit:
            self.fill(*limit)
        self.look('rule')
        self.click('Save')
        self.click('Save and enable')
        self.browser.sees('Your name')
        self.browser.until('document.activeElement.value === "ann"', 10)
        self.browser.press('Enter')
        self.wait_for_steps('done', 'ready', 'done', 'todo')

    def acknowledge_mail(self, subject):
        """Follows the link in the first mail whose subject contains this text. Returns the runbook's address on the link's page."""
        mail, *_ = wait_for(f'a mail about {subject}', lambda: [mail for mail in self.mailbox.mails if subject in mail['Subject']], 90)
        if mail['To'] != ADDRESS:
            raise Failed(f'the mail went to {mail["To"]}')
        self.browser.open(html.unescape(re.search(r'href="([^"]*)"[^>]*>Acknowledge', mail.get_body(('html',)).get_content())[1]))
        self.clicks += 1
        self.browser.sees('You answer as ann')
        self.look('link')
        runbook = self.browser.eval('[...document.links].find((a) => a.innerText === "Runbook")?.href')
        self.click('Acknowledge')
        self.browser.sees('acknowledged by ann')
        return runbook

    def send_test_page(self):
        """Returns the runbook's address on the page behind the link."""
        self.click('Send a test page')
        self.browser.sees('The mail server accepted it', seconds=25)
        self.wait_for_steps('done', 'ready', 'done', 'ready')
        self.look('delivered')
        runbook = self.acknowledge_mail('Test page')
        self.browser.open(f'{self.member.url}/setup')
        self.browser.sees('By ann', 'Everything works', seconds=30)
        self.look('done')
        self.click('End the test')
        self.browser.sees('Send a test page')
        self.wait_for_steps('done', 'done', 'done', 'done')
        return runbook

    def report_full_disk(self):
        path, line = re.search(r"curl -s 'http://localhost:9092(/write.*?)' -d '(.*)'", TUTORIAL).groups()
        urllib.request.urlopen(self.member.url + path, line.encode(), timeout=30).close()

    def lower_limit(self):
        self.clicks += 1
        self.browser.click('[aria-label="A rule"] a')
        self.click('Edit')
        self.fill('#value-limit', '0')
        self.click('Review and save')
        self.fill('[name=reason]', 'a trial\n')
