"""A mail server on loopback that keeps what it is sent."""
import email
import email.policy
import sys

from cluster import free_ports, wait_for

sys.path.append('/usr/lib/python3/dist-packages')  # Debian's aiosmtpd, if this is another Python
from aiosmtpd.controller import Controller  # noqa: E402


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
