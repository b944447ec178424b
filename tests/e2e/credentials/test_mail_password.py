"""A mail password reaches another machine only over TLS, unless the site has sent it without before, or has said so."""
import pathlib
import ssl
import sys
import unittest

from cluster import Cluster, requires, self_signed, wait_equal
from mailbox_server import LoginMailbox
from own_network import add_address

BUILD = pathlib.Path(sys.argv[1]).resolve()
REFUSAL = 'offers no TLS, so the password is not sent'


@requires('namespaces')
class MailPassword(unittest.TestCase):
    def start(self, host, is_upgraded=False):
        self.mailbox = self.enterContext(LoginMailbox(host))
        self.cluster = self.enterContext(Cluster(BUILD, ('single',), self.mailbox.config))
        self.member = self.cluster.members[0].start()
        if is_upgraded:  # Earlier releases leave no record.
            (self.member.folder / 'data/plain-login-host').unlink()
        self.restart()

    def restart(self):
        self.member.stop()
        self.member.start()

    def offer_tls(self):
        self.mailbox.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.mailbox.tls.load_cert_chain(*self_signed(self.cluster.folder))

    def send(self, **settings):
        """Returns the error of a test mail after that change of the configuration."""
        if settings:
            self.member.post('/config/smtp/', {'set': {key.replace('_', '-'): value for key, value in settings.items()}})
        return self.member.post('/service-tests/smtp', {})['message']

    def has_problem(self):
        return 'MailPasswordExposed' in [problem['name'] for problem in self.member.get('/cluster/status')['problem-list']]

    def test_a_new_site_needs_tls_or_its_own_word(self):
        self.start(add_address('192.0.2.25'))
        self.assertIn(REFUSAL, self.send())
        self.assertIn(REFUSAL, self.send(plain_login_host='192.0.2.26'))
        self.assertEqual((self.send(username=''), self.mailbox.passwords, len(self.mailbox.mails)), ('', [], 1))
        self.offer_tls()
        self.assertEqual((self.send(username='kapacitor'), self.mailbox.passwords), ('', ['sesame']))
        self.mailbox.tls = None
        self.assertEqual((self.send(plain_login_host='192.0.2.25'), len(self.mailbox.passwords), self.has_problem()), ('', 2, False))

    def test_a_server_on_the_same_machine_needs_no_tls(self):
        self.start('127.0.0.1')
        self.assertEqual((self.send(host='localhost'), self.mailbox.passwords, self.has_problem()), ('', ['sesame'], False))

    def test_an_upgraded_site_keeps_its_host_until_that_has_tls(self):
        self.start(add_address('192.0.2.25'), is_upgraded=True)
        self.restart()
        self.assertEqual((self.send(), len(self.mailbox.mails)), ('', 1))
        wait_equal('the problem is shown', self.has_problem, True)
        with LoginMailbox(add_address('192.0.2.26')) as other:
            self.assertIn(REFUSAL, self.send(host='192.0.2.26', port=other.port))
            self.assertEqual(other.passwords, [])
        self.offer_tls()
        self.assertEqual(self.send(host='192.0.2.25', port=self.mailbox.port), '')
        wait_equal('the problem has ended', self.has_problem, False)
        self.mailbox.tls = None
        self.assertIn(REFUSAL, self.send())
        self.restart()
        self.assertIn(REFUSAL, self.send())


if __name__ == '__main__':
    unittest.main()
