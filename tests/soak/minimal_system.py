"""A copy of a minimal system, in which the tests of the archive and of the package run our programs as an ordinary user."""
import subprocess

NOBODY = 65534


def run(*command, **options):
    return subprocess.check_output(command, text=True, **options)


class MinimalSystem:
    """Copies the system to BASE/root. For each of our programs, BASE/cmd gets a script that enters the copy and starts the program
    from its folder `programs`. The folder BASE/shared has the same path inside and outside."""

    def __init__(self, original, base, programs):
        self.root, self.shared = base / 'root', base / 'shared'
        run('cp', '-a', original, self.root)
        for folder in self.shared, base / 'cmd', *(self.root / name for name in (f'.{programs}', 'proc', 'dev', f'.{self.shared}')):
            folder.mkdir(parents=True, exist_ok=True)
        for program in 'kapacitord', 'kapacitor', 'kapacitor-ctl', 'tickfmt':
            script = base / 'cmd' / program
            script.write_text(f'''#!/bin/sh
case $PWD in {self.shared}/*) ;; *) cd / ;; esac
exec unshare --mount sh -ec 'for folder in /proc /dev {self.shared}; do mount -n --rbind $folder {self.root}$folder; done; exec "$@"' sh \\
    env -i TZ="${{TZ:-UTC}}" unshare --root {self.root} --wd "$PWD" --setuid {NOBODY} --setgid {NOBODY} "{programs}/{program}" "$@"
''')
            script.chmod(0o755)
