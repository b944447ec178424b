"""Further addresses for mocks, in the network that scripts/isolate gives a test."""
import subprocess


def run_ip(*words):
    return subprocess.run(['ip', *words], check=True, capture_output=True, text=True).stdout


def add_address(address):
    """Fails in a network that leads anywhere else, where the address might belong to another machine."""
    assert [line.split()[1] for line in run_ip('-o', 'link', 'show', 'up').splitlines()] == ['lo:'], 'run this in scripts/isolate'
    run_ip('address', 'replace', f'{address}/32', 'dev', 'lo')
    return address
