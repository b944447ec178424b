"""One temporary folder for all steps of a run, so that no file and no process of a test outlives the run, also after Ctrl-C."""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator

ISOLATE = pathlib.Path(__file__).resolve().parent.parent / 'scripts/isolate'


def kill_users(folder: str) -> bool:
    """Kills the processes that have inherited the folder, also those in sessions of their own. Returns whether there were any."""
    found = False
    for process in pathlib.Path('/proc').glob('[0-9]*'):
        with contextlib.suppress(OSError):  # It has ended, or belongs to another user.
            if os.fsencode(f'TMPDIR={folder}') in (process / 'environ').read_bytes().split(b'\0'):
                os.kill(int(process.name), signal.SIGKILL)
                found = True
    return found


def remove_folder(folder: str, kept: pathlib.Path) -> None:
    while kill_users(folder):
        time.sleep(0.05)
    for log in pathlib.Path(folder).glob('*/judge.log'):
        print(f'{log.parent} is kept as {shutil.move(log.parent, kept)}')
    shutil.rmtree(folder, ignore_errors=True)
    if os.path.exists(folder):  # It has files of the other users of a user namespace.
        subprocess.run([ISOLATE, 'rm', '-rf', folder], check=False)


@contextlib.contextmanager
def use_scratch_folder(kept: pathlib.Path) -> Iterator[None]:
    """Child processes get the folder by their environment. The logs that judges have left in it move to `kept`.

    The folder is not in the checkout, because the path of a socket has at most 107 bytes, and some tests run as other users."""
    folder = tempfile.mkdtemp(prefix='kap-')
    try:
        os.chmod(folder, 0o711)
        os.environ.update(dict.fromkeys(('TMPDIR', 'XDG_CACHE_HOME', 'XDG_CONFIG_HOME', 'XDG_DATA_HOME'), folder))
        yield
    finally:
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        remove_folder(folder, kept)
