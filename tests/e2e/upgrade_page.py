"""The blocks of commands in docs/operation/upgrade.md, and stand-ins for the archives that they install."""
import re
import subprocess

from cluster import ROOT

UPGRADE, RETURN = 'One member after the other', 'Returning to the old version'


def read_block(title):
    section = (ROOT / 'docs/operation/upgrade.md').read_text().split(f'\n## {title}\n')[1]
    return re.search(r'(?ms)^```\n(.*?)\n```', section)[1]


OLD_VERSION = re.search(r'/opt/kapacitor-([\d.]+)-', read_block(RETURN))[1]  # the release to which the page returns


def write_programs(folder, version):
    """Creates an installation whose server only prints its version."""
    for name, command in ('bin/kapacitord', f'echo "Kapacitor {version} (C, clustering)"'), ('share/kapacitor/prepare-machine', ':'):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(f'#!/bin/sh\n{command}\n')
        (folder / name).chmod(0o755)


def write_archive(folder, version):
    write_programs(folder / 'unpacked', version)
    subprocess.run(['tar', '-czf', f'kapacitor-{version}.tar.gz', 'unpacked'], cwd=folder, check=True)
