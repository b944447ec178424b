"""What signs users in for nginx: the real oauth2-proxy with a small OpenID provider, and a mock of the two for the quick tests."""
import base64
import http.client
import http.server
import json
import subprocess
import threading
import time
import urllib.parse
import uuid

from cluster import ROOT, free_ports
from endpoint import Endpoint

GROUPS = {'pat': ['platform'], 'ann+ops': ['staff', 'dev'], 'sam': ['sre'], 'kim': ['support'], 'mallory': ['x,platform', 'support'],
          'joiner': [*(str(uuid.uuid5(uuid.NAMESPACE_DNS, str(i))) for i in range(199)), 'sre']}


def encode(data):
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode().rstrip('=')


def make_id_token(user, sign=lambda text: b'unsigned', **claims):
    """The user's name differs from the mail address, which shows which of them the proxy passes on."""
    claims |= {'sub': f'id-{user}', 'preferred_username': f'{user}@example.org', 'email': f'{user}@mail.example.org', 'groups': GROUPS.get(user, [])}
    text = f'{encode({"alg": "RS256"})}.{encode(claims)}'
    return f'{text}.{encode(sign(text.encode()))}'


class MockConnection(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        user = self.headers.get('Cookie', '').partition('_oauth2_proxy=')[2].split(';')[0]
        is_check = self.path == '/oauth2/auth'
        self.send_response(200 if not is_check else 202 if user else 401)
        if is_check and user:
            self.send_header('X-Auth-Request-Preferred-Username', f'{user}@example.org')
            self.send_header('Authorization', 'Bearer ' + make_id_token(user))
        self.end_headers()
        if not is_check:
            self.wfile.write(b'<title>Sign In</title>')

    def log_message(self, *_):
        pass


class MockProxy:
    """Responds as oauth2-proxy does. Its cookie is the user's name."""

    def __init__(self, folder, config):
        self.server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), MockConnection)
        self.port = self.server.server_address[1]
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def sign_in(self, nginx_port, user):
        return {'_oauth2_proxy': user}

    def close(self):
        self.server.shutdown()
        self.server.server_close()


class RealProxy:
    """Runs oauth2-proxy with `config`. Its provider takes the user's name as the authorization code."""

    def __init__(self, folder, config):
        self.key, self.port = folder / 'provider.key', free_ports(1)[0]
        subprocess.run(['openssl', 'genrsa', '-out', self.key, '2048'], check=True, capture_output=True)
        self.provider = Endpoint(self.respond)
        self.issuer = self.provider.url.rstrip('/')
        (folder / 'proxy.cfg').write_text(config.replace('https://login.example.org', self.issuer).replace(':4180', f':{self.port}'))
        self.process = subprocess.Popen([ROOT / 'build/conda/bin/oauth2-proxy', '--config', folder / 'proxy.cfg'], stdout=subprocess.DEVNULL)

    def sign(self, text):
        return subprocess.check_output(['openssl', 'dgst', '-sha256', '-sign', self.key], input=text)

    def respond(self, request):
        if request.path == '/token':
            user = urllib.parse.parse_qs(request.body.decode())['code'][0]
            token = make_id_token(user, self.sign, iss=self.issuer, aud='kapacitor', exp=int(time.time()) + 3600, email_verified=True)
            response = {'access_token': 'unused', 'token_type': 'Bearer', 'expires_in': 3600, 'id_token': token}
        elif request.path == '/keys':
            modulus = subprocess.check_output(['openssl', 'rsa', '-in', self.key, '-noout', '-modulus'], text=True).split('=')[1]
            response = {'keys': [{'kty': 'RSA', 'alg': 'RS256', 'use': 'sig', 'n': encode(bytes.fromhex(modulus)), 'e': 'AQAB'}]}
        else:
            response = {'issuer': self.issuer, 'authorization_endpoint': f'{self.issuer}/authorize', 'token_endpoint': f'{self.issuer}/token',
                        'jwks_uri': f'{self.issuer}/keys', 'id_token_signing_alg_values_supported': ['RS256']}
        return 200, json.dumps(response).encode()

    def sign_in(self, nginx_port, user):
        """Does what a browser does before and after the provider's login page, and returns the session's cookies."""
        def follow(path, cookies):
            connection = http.client.HTTPConnection('127.0.0.1', nginx_port, timeout=60)
            connection.request('GET', path, headers=make_cookie_header(cookies))
            response = connection.getresponse()
            assert response.status == 302, (response.status, response.read())
            connection.close()
            pairs = (line.split(';')[0].split('=', 1) for line in response.headers.get_all('Set-Cookie'))
            return urllib.parse.parse_qs(urllib.parse.urlsplit(response.getheader('Location')).query), {name: value for name, value in pairs if value}
        query, cookies = follow('/oauth2/start', {})
        return follow('/oauth2/callback?' + urllib.parse.urlencode({'code': user, 'state': query['state'][0]}), cookies)[1]

    def close(self):
        self.process.kill()
        self.process.wait()
        self.provider.close()


def make_cookie_header(cookies):
    return {'Cookie': '; '.join(f'{name}={value}' for name, value in cookies.items())}
