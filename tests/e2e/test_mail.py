#!/usr/bin/env python3
"""Mail with a login by XOAUTH2: aiosmtpd with STARTTLS, and a token endpoint.

usage: test_mail.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import pathlib
import ssl
import sys
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
sys.path.append('/usr/lib/python3/dist-packages')  # Debian's aiosmtpd, if this is another Python
from aiosmtpd.controller import Controller  # noqa: E402
from aiosmtpd.smtp import AuthResult  # noqa: E402
from cluster import Cluster, free_ports, self_signed, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()


class Provider:
    """Only its latest token is valid. It defers the recipient later@example.org once."""

    def __init__(self):
        self.forms, self.recipients, self.token, self.life_s, self.has_deferred = [], [], None, 3599, False

    def issue(self, request):
        form = dict(urllib.parse.parse_qsl(request.body.decode()))
        if (form.pop('client_id', ''), form.pop('client_secret', '')) != ('app', 'a b&c'):
            return 401, b'{"error": "invalid_client"}'
        self.forms.append(form)
        self.token = f'token{len(self.forms)}'
        return 200, json.dumps({'token_type': 'Bearer', 'access_token': self.token, 'expires_in': self.life_s}).encode()

    async def auth_XOAUTH2(self, server, args):
        given = await server.challenge_auth('')
        return AuthResult(success=given == f'user=kap@example.org\1auth=Bearer {self.token}\1\1'.encode(), handled=False)

    async def handle_RCPT(self, server, session, envelope, address, options):
        if address == 'later@example.org' and not self.has_deferred:
            self.has_deferred = True
            return '450 not now'
        envelope.rcpt_tos.append(address)
        return '250 OK'

    async def handle_DATA(self, server, session, envelope):
        self.recipients += envelope.rcpt_tos
        return '250 OK'


class OAuth(unittest.TestCase):
    def setUp(self):
        self.provider, (port,) = Provider(), free_ports(1)
        tokens = Endpoint(self.provider.issue)
        self.addCleanup(tokens.close)
        cluster = self.enterContext(Cluster(BUILD, ('server',), f'''[smtp]
            enabled = true\nhost = "127.0.0.1"\nport = {port}\nno-verify = true\nfrom = "Kap <kap@example.org>"
            oauth-client-id = "app"\noauth-client-secret = "a b&c"\noauth-tenant-id = "t"\noauth-token-url = "{tokens.url}"\n'''))
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(*self_signed(cluster.folder))
        server = Controller(self.provider, '127.0.0.1', port, server_hostname='mail', ready_timeout=30, tls_context=tls,
                            require_starttls=True, auth_required=True)
        server.start()
        self.addCleanup(server.stop)
        self.member, = cluster.start().members

    def send(self, settings):
        """The error of a test mail after that change of the configuration."""
        self.member.post('/config/smtp/', {'set': settings})
        return self.member.post('/service-tests/smtp', {'to': ['test@example.org']})['message']

    def test_a_token_is_used_until_it_expires_or_is_refused(self):
        provider = self.provider
        self.member.post('/tasks', {'id': 't', 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}],
                                    'script': "stream|from()|alert().crit(lambda: TRUE).email('ann@example.org', 'later@example.org')"})
        wait_for('the task runs', lambda: 't' in self.member.running())
        self.member.write('a v=1')
        wait_for('both recipients, in two sessions', lambda: len(provider.recipients) == 2)
        self.assertEqual(provider.forms, [{'grant_type': 'client_credentials', 'scope': 'https://outlook.office365.com/.default'}])
        provider.token, provider.life_s = 'revoked', 5
        self.member.write('b v=1')
        wait_for('the mail, with a new token', lambda: len(provider.recipients) == 4)
        provider.life_s = 3599
        self.assertEqual((self.send({'username': 'kap@example.org'}), len(provider.forms)), ('', 3))

        self.assertEqual(self.send({'oauth-parameters': {'audience': 'mail'}, 'oauth-scopes': ['a', 'b']}), '')
        self.assertEqual(provider.forms[3:], [{'grant_type': 'client_credentials', 'audience': 'mail', 'scope': 'a b'}])
        self.assertNotIn('a b&c', str(self.member.get('/config/smtp')))
        self.assertIn('the server answered 535', self.send({'username': 'other@example.org'}))
        self.assertRegex(self.send({'oauth-client-secret': 'wrong'}), 'token endpoint answered 401.*invalid_client')
        status, text = self.member.request('POST', '/kapacitor/v1/config/smtp/', {'set': {'oauth-client-id': ''}})
        self.assertEqual((status >= 400, 'needs oauth-client-id' in text), (True, True), text)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
