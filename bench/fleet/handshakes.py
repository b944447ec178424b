"""All hosts connect by HTTPS within one interval, as after a restart: first to nginx, and then to the server."""
import contextlib
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .agents import Agents
from .https import enable_https, issue_token
from .judge import cluster, notifications
from .quota import limit_processor_time

HOSTS_PER_CORE = 2500  # With RSA 4096, their handshakes take longer than an interval.
SPREAD_SECONDS, MAX_SECONDS = 9, 120
MAX_RATIO = 2  # The server may take so many times as long as nginx.
NGINX = '''daemon off;
master_process off;
pid nginx.pid;
events { worker_connections %(connections)d; }
http {
    access_log off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
    server {
        listen 127.0.0.1:%(port)d ssl;
        ssl_protocols TLSv1.3;
        ssl_certificate cert.pem;
        ssl_certificate_key key.pem;
        return 204;
    }
}
'''


@contextlib.contextmanager
def run_nginx(member: Any, hosts: int) -> Iterator[int]:
    """Runs nginx with the port and the certificate of the member, and yields its process ID."""
    (member.folder / 'nginx.conf').write_text(NGINX % {'port': member.http, 'connections': 2 * hosts})
    with subprocess.Popen(['nginx', '-p', member.folder, '-c', 'nginx.conf', '-e', 'error.log']) as member.process:
        try:
            cluster.wait_for('nginx answers', member.answers)
            yield member.process.pid
        finally:
            member.process.kill()


def time_connecting(member: Any, pid: int, hosts: int, token: str) -> float:
    """Returns the seconds until each host has had a write accepted, or MAX_SECONDS."""
    agents = Agents(hosts, SPREAD_SECONDS, [member.http], notifications.Notifications(member.folder / 'notifications'), member.folder)
    agents.use_https(token)
    with contextlib.closing(agents), limit_processor_time(pid) as set_quota:
        set_quota(hosts / HOSTS_PER_CORE)
        agents.data.start = began = int(time.time()) + 1
        agents.start()
        served = 0
        while served < hosts and time.time() < began + MAX_SECONDS:
            time.sleep(.1)
            served += agents.take_counts()['new_hosts']
        return min(time.time() - began, MAX_SECONDS)


def measure_handshakes(build: Path, hosts: int, key: str) -> dict[str, Any]:
    with cluster.Cluster(build, ['serverA']) as servers:
        member, = servers.members
        enable_https(member, key)
        token = issue_token(servers.start())
        member.stop()
        with run_nginx(member, hosts) as pid:
            nginx_seconds = time_connecting(member, pid, hosts, token)
        seconds = time_connecting(member, member.start().process.pid, hosts, token)
    wrong = {'hosts left out': seconds >= MAX_SECONDS, 'slower than nginx': seconds > MAX_RATIO * nginx_seconds}
    return {'hosts': hosts, 'key': key, 'cores': hosts / HOSTS_PER_CORE, 'seconds': seconds, 'nginx_seconds': nginx_seconds,
            'wrong': {kind: 1 for kind, is_found in wrong.items() if is_found}}
