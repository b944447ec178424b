#!/usr/bin/env python3
"""What the console does when its login ends, and how it keeps a login alive.

usage: test_console_login.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import base64
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster  # noqa: E402
from test_console import BUILD, chromium  # noqa: E402

ROOT_LOGIN = {'Authorization': 'Basic ' + base64.b64encode(b'root:a-secret').decode()}


class EndedLogin(unittest.TestCase):
    def setUp(self):
        cluster = Cluster(BUILD, ['serverA'])
        self.addCleanup(cluster.__exit__, None, None, None)
        self.member = cluster.members[0]
        config = self.member.config
        config.write_text(config.read_text().replace('log-enabled = false', 'log-enabled = false\n  auth-enabled = true'))
        cluster.start()
        self.member.post('/users', {'name': 'root', 'password': 'a-secret', 'type': 'admin'})
        self.browser = chromium()
        self.browser.screen(1440, 900, False)

    def sign_in(self):
        self.browser.until('document.activeElement.matches("input[autocomplete=username]")', 15)
        self.browser.type('root')
        self.browser.press('Tab')
        self.browser.type('a-secret\n')
        self.browser.until('!document.querySelector(".login-form")', 10)
        self.browser.sees('Live from')

    def test_the_page_is_not_live_while_the_cursor_is_in_the_filter(self):
        self.browser.open(self.member.url)
        self.sign_in()
        self.browser.until('performance.getEntries().some((e) => e.name.endsWith("/login/renew") && e.responseStatus == 204)', 15)
        self.browser.click('[aria-label=Filter]')
        self.browser.type('team=d')
        self.browser.devtools('Network.clearBrowserCookies', {})
        self.browser.sees('Your login has ended', 'Signed out from', seconds=15)
        self.browser.until('document.title.startsWith("Signed out") && document.querySelector(".screen.stale")', 10)
        self.assertNotIn('Live', self.browser.text())
        self.browser.type('b')
        alerts = [{'labels': {'alertname': 'DiskFull', 'team': 'db', 'severity': 'critical'}}]
        self.assertEqual(self.member.request('POST', '/api/v2/alerts', alerts, ROOT_LOGIN)[0], 200)
        self.browser.click('.banner .primary')
        self.sign_in()
        self.browser.sees('DiskFull')
        self.assertEqual(self.browser.eval('document.querySelector("[aria-label=Filter]").value'), 'team=db')
        self.assertNotIn('Sign', self.browser.eval('document.title'))

    def test_only_a_user_who_asks_for_it_stays_signed_in(self):
        def has_renewable_session():
            return any(b'"renewable"' in file.read_bytes() for file in (self.member.folder / 'data').glob('catalog.db*'))
        self.browser.open(self.member.url)
        self.sign_in()
        self.assertFalse(has_renewable_session())
        self.browser.devtools('Network.clearBrowserCookies', {})
        self.browser.open(self.member.url)
        self.browser.until('document.querySelector(".stay-signed-in")', 15)
        self.browser.eval('document.querySelector(".stay-signed-in input").click()')
        self.sign_in()
        self.assertTrue(has_renewable_session())

    def test_a_dialog_keeps_its_input_during_a_new_login(self):
        self.browser.open(self.member.url + '/deliveries?new=ops')
        self.sign_in()
        self.browser.click('[name=url]')
        self.browser.devtools('Network.clearBrowserCookies', {})
        self.browser.type(f'{self.member.url}/hook\n')
        self.sign_in()
        self.assertEqual(self.browser.eval('document.querySelector("dialog[open] [name=url]").value'), f'{self.member.url}/hook')

    def test_a_token_is_extended(self):
        self.member.request('POST', '/kapacitor/v1/tokens', {'name': 'telegraf', 'permissions': ['write_points'], 'duration': '1h'}, ROOT_LOGIN)
        self.browser.open(self.member.url + '/account')
        self.sign_in()
        self.browser.click('button::-p-text(Extend telegraf)')
        self.browser.sees('For how long')
        self.browser.type('730d\n')
        self.browser.sees('telegraf is valid for 730d', str(self.browser.eval('new Date(Date.now() + 730 * 864e5).getFullYear()')))

    def test_a_token_of_the_site_is_created_and_rotated(self):
        def write(secret):
            return self.member.request('POST', '/write?db=d', 'm v=1', {'Authorization': f'Token {secret}'})[0]

        def read_secret():
            return self.browser.eval('document.querySelector("[role=status] code").innerText')
        self.browser.open(self.member.url + '/account')
        self.sign_in()
        self.browser.click('[name=name]')
        self.browser.eval('document.querySelector("[name=permission]").value = "write_points"')
        self.browser.type('telegraf\n')
        self.browser.sees('telegraf of the site', 'does not expire', '[[outputs.influxdb_v2]]')
        old = read_secret()
        self.browser.click('button::-p-text(Rotate telegraf)')
        self.browser.sees('old secret stay valid')
        self.browser.type('2h\n')
        self.browser.sees('The old secret of telegraf')
        self.assertNotEqual(read_secret(), old)
        self.assertEqual((write(old), write(read_secret())), (204, 204))

    def test_an_error_of_a_proxy_does_not_count_as_live(self):
        self.browser.open(self.member.url)
        self.sign_in()
        self.browser.eval('window.fetch = async () => new Response("Bad Gateway", { status: 502 }); 0')
        self.browser.sees('Disconnected from', seconds=30)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
