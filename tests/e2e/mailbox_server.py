"""Mail servers that keep what they are sent."""
import email
import email.policy
import sys

from cluster import free_ports, wait_for

sys.path.append('/usr/lib/python3/dist-packages')  # Debian's aiosmtpd, if this is another Python
from aiosmtpd.controller import Controller  # noqa: E402
from aiosmtpd.smtp import AuthResult  # noqa: E402


class Mailbox:
    def __init__(self):
        self.mails, (port,) = [], free_ports(1)
        self.config = f'[smtp]\nenabled = true\nhost = "127.0.0.1"\nport = {port}\nfrom = "kapacitor@example.org"\n'
        self.server = Controller(self, '127.0.0.1', port, server_hostname='mail', ready_timeout=30)

    def __enter__(self):
        self.server.start()
        return self

    def __exit__(self, *_):
        self.server.stop()

    async def handle_DATA(self, server, session, envelope):
        self.mails.append(email.message_from_bytes(envelope.content.replace(b'\r\n', b'\n'), policy=email.policy.default))
        return '250 OK'

    def read(self, subject):
        """Waits for a mail with this subject, and returns its text and its HTML."""
        mail, *_ = wait_for(f'the mail "{subject}"', lambda: [m for m in self.mails if m['Subject'] == subject])
        return [mail.get_body((kind,)).get_content() for kind in ('plain', 'html')]


class LoginMailbox(Mailbox):
    """Offers a login, and records the passwords. It offers STARTTLS while `tls` is an SSL context."""

    def __init__(self, host):
        self.mails, self.passwords, self.tls, (self.port,) = [], [], None, free_ports(1)
        self.config = (f'[smtp]\nenabled = true\nhost = "{host}"\nport = {self.port}\nfrom = "kapacitor@example.org"\nto = ["ann@example.org"]\n'
                       'username = "kapacitor"\npassword = "sesame"\nno-verify = true\n')
        self.server = Controller(self, host, self.port, server_hostname='mail', ready_timeout=30, auth_require_tls=False, authenticator=self.log_in)

    async def handle_EHLO(self, server, session, envelope, hostname, responses):
        session.host_name, server.tls_context = hostname, self.tls
        return [responses[0], *['250-STARTTLS'] * bool(self.tls and not session.ssl), *(line for line in responses[1:] if 'STARTTLS' not in line)]

    def log_in(self, server, session, envelope, mechanism, login):
        self.passwords.append(login.password.decode())
        return AuthResult(success=True)
