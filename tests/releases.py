"""The commits of the releases, from which tests take files and programs. e2e/stored has a sample of the data of each."""
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
COMMITS = {'0.1.0-protocol-1': 'a56c9abb', '0.1.0': '4fb04b61', '0.2.0': '1e1b6e5e', '0.3.0': '8a8d5806', '0.4.0': '3ffa12b0',
           '0.5.0': 'fab701f3', '0.6.0': 'f57574f5', '0.7.0': '79442934'}
PREVIOUS = list(COMMITS)[-1]


def extract_files(release: str, folder: pathlib.Path, *paths: str) -> None:
    """Writes these files and folders of a release below `folder`, by default all. Ends the program if git lacks the release."""
    archive = subprocess.run(['git', '-C', ROOT, 'archive', COMMITS[release], *paths], stdout=subprocess.PIPE, check=False)
    if archive.returncode:
        sys.exit(f'FAIL: this test needs the commit of release {release}. In a shallow clone, run `git fetch --unshallow`.')
    folder.mkdir(parents=True, exist_ok=True)
    subprocess.run(['tar', 'x', '-C', folder], input=archive.stdout, check=True)
