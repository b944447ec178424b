"""Gives servers HTTPS, and their hosts a token."""
import ssl
import subprocess
from pathlib import Path
from typing import Any

KEYS = {'ECDSA': ['ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1'], 'RSA 4096': ['rsa:4096']}


def create_certificate(folder: Path, key: str) -> None:
    """Writes cert.pem and key.pem. `key` is one of KEYS."""
    subprocess.run(['openssl', 'req', '-x509', '-newkey', *KEYS[key], '-nodes', '-subj', '/CN=bench', '-addext', 'subjectAltName=IP:127.0.0.1',
                    '-keyout', 'key.pem', '-out', 'cert.pem'], cwd=folder, check=True, capture_output=True)


def enable_https(member: Any, key: str) -> None:
    """Also gives the member an admin, so that every request needs credentials."""
    create_certificate(member.folder, key)
    settings = f'https-enabled = true\nhttps-certificate = "{member.folder}/cert.pem"\nhttps-private-key = "{member.folder}/key.pem"\n'
    member.config.write_text(member.config.read_text().replace('[http]\n', '[http]\nauth-enabled = true\n' + settings)
                             + '[auth]\nfirst-admin = "ann"\nfirst-admin-password = "password"\n')
    member.login = 'ann:password'
    member.tls = ssl.create_default_context(cafile=member.folder / 'cert.pem')


def issue_token(servers: Any) -> str:
    """Returns a token for writes."""
    return str(servers.members[0].post('/tokens', {'name': 'agents', 'permissions': ['write_points']})['token'])
