"""A Kafka broker that records the first steps of logins, and a real Kerberos server, for the tests of the image and the archive."""
import os
import subprocess

from cluster import free_ports
from kafka_broker import SASL_AUTHENTICATE, Broker, pack

SCRAM_SETTINGS = 'sasl-mechanism = "SCRAM-SHA-512"\nsasl-username = "u"\nsasl-password = "p"'
GSSAPI_TOKEN = b'\x60'  # The first token of a login begins with this byte (RFC 2743, section 3.1).


class LoginBroker(Broker):
    """It sends the challenge of SCRAM (RFC 5802), and refuses each login after it has recorded the client's proof."""

    def __init__(self):
        self.tickets = []
        self.nonces = []  # Each pair has the nonce of a challenge, and the one in its answer. Kafka 4 requires them to be equal.
        self.challenges = []
        super().__init__()

    def respond(self, api, version, body):
        if api == SASL_AUTHENTICATE:
            message = body[4:]
            if message.startswith(GSSAPI_TOKEN):
                self.tickets.append(message)
                return super().respond(api, version, body)
            nonce = message.split(b',r=')[1].split(b',')[0]
            if message.startswith(b'n,'):
                self.challenges.append(nonce + b'broker')
                challenge = b'r=%s,s=c2FsdA==,i=4096' % self.challenges[-1]
                return pack('hhi', 0, -1, len(challenge)) + challenge
            self.nonces += [(sent, nonce) for sent in self.challenges if nonce.endswith(sent)]
        return super().respond(api, version, body)


class Realm:
    """A context manager that runs MIT's key distribution center from the conda-forge environment, with its files in `folder`.
    `config` is the file for KRB5_CONFIG, and `settings` has the lines for a [[kafka]] section."""
    NAME = 'EXAMPLE.TEST'

    def __init__(self, environment, folder):
        self.programs, self.config, self.keys = environment / 'sbin', folder / 'krb5.conf', folder / 'kapacitor.keytab'
        self.settings = (f'sasl-mechanism = "GSSAPI"\nsasl-username = "kapacitor"\nsasl-gssapi-realm = "{self.NAME}"\n'
                         f'sasl-gssapi-key-tab-path = "{self.keys}"')
        self.variables = os.environ | {'KRB5_CONFIG': str(self.config), 'KRB5_KDC_PROFILE': str(self.config)}
        address = f'127.0.0.1:{free_ports(1)[0]}'
        self.config.write_text(f'''[libdefaults]
default_realm = {self.NAME}
dns_canonicalize_hostname = false
dns_lookup_kdc = false
[realms]
{self.NAME} = {{
    kdc = {address}
    kdc_listen = {address}
    kdc_tcp_listen = {address}
    database_name = {folder}/principals
    key_stash_file = {folder}/stash
}}
''')

    def run_program(self, name, *arguments):
        subprocess.run([self.programs / name, *arguments], env=self.variables, check=True, stdout=subprocess.DEVNULL)

    def __enter__(self):
        self.run_program('kdb5_util', 'create', '-s', '-P', 'test')
        for principal in 'kapacitor', 'kafka/127.0.0.1':
            self.run_program('kadmin.local', 'addprinc', '-randkey', principal)
        self.run_program('kadmin.local', 'ktadd', '-k', self.keys, 'kapacitor')
        self.keys.chmod(0o644)  # The server runs as another user.
        self.process = subprocess.Popen([self.programs / 'krb5kdc', '-n'], env=self.variables)
        return self

    def __exit__(self, kind, value, trace):
        self.process.terminate()
        self.process.wait()
