"""An InfluxDB 1.x on the judge's own machine. It ends with the namespaces of the case."""
import subprocess
from pathlib import Path

from members import call, wait_until

CONFIG = '''reporting-enabled = false
reporting-disabled = true
[meta]
dir = "/run/influxdb/meta"
[data]
dir = "/run/influxdb/data"
wal-dir = "/run/influxdb/wal"
[monitor]
store-enabled = false
[http]
bind-address = "{hub}:8086"
'''


def start_influxdb(hub: str, database: str, folder: Path) -> None:
    (folder / 'influxdb.conf').write_text(CONFIG.format(hub=hub))
    with open(folder / 'influxdb.log', 'wb') as log:
        subprocess.Popen(['influxd', '-config', folder / 'influxdb.conf'], stdout=log, stderr=log)
    wait_until('InfluxDB starts', lambda: call(hub, 'POST', f'/query?q=CREATE+DATABASE+{database}', port=8086)[0] == 200, 60)
