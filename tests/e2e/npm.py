"""Packages of npm that tests need."""
import fcntl
import shutil
import subprocess


def install(source, folder):
    """Installs the packages of the lock file in `source` into `folder`, unless they are there. Returns its node_modules."""
    folder.mkdir(exist_ok=True)
    with open(source / 'package-lock.json') as file:  # tests run side by side: one installs, the others wait
        fcntl.flock(file, fcntl.LOCK_EX)
        lock = file.read()
        if not (folder / 'installed').exists() or (folder / 'installed').read_text() != lock:
            for name in ('package.json', 'package-lock.json'):
                shutil.copy(source / name, folder)
            subprocess.run(['npm', 'ci', '--ignore-scripts', '--no-audit', '--no-fund'], cwd=folder, check=True, capture_output=True,
                           timeout=120)
            (folder / 'installed').write_text(lock)
    return folder / 'node_modules'
