"""Features that some steps require and not every machine has. scripts/run-tests skips the steps whose features are missing."""
import functools
import pathlib
import subprocess

ROOT = pathlib.Path(__file__).resolve().parent.parent
# The name of a feature, and a command that succeeds if the machine has it.
PROBES = {
    'namespaces': 'scripts/isolate unshare --uts --pid --fork --mount-proc true',
    'virtual networks': "scripts/isolate sh -ec 'ip link add br0 type bridge; ip link add a0 type veth peer name b0; ip netns add host; "
                        "ip netns exec host nft add table bridge probe'",
    'tap devices': 'scripts/isolate ip tuntap add mode tap',
    'other users': 'scripts/isolate setpriv --reuid 65534 --regid 65534 --clear-groups true',  # for an ordinary user by /etc/subuid
    'oauth2-proxy': 'build/conda/bin/oauth2-proxy --version',  # scripts/install-packages gets it with micromamba
    'actionlint': 'build/conda/bin/actionlint -version',  # likewise
    'root': '[ "$(id -u)" = 0 ]',
    'conda-forge': 'scripts/install-conda --probe',
    'LLVM 14': 'clang-format-14 --version && clang-tidy-14 --version',
    'the reference toolchain': 'bench/check --compiler',  # of Debian 12, with which instructions and memory were counted
}


@functools.cache
def find_obstacle(feature: str) -> str:
    """Why the machine lacks the feature; empty if it has it."""
    done = subprocess.run(PROBES[feature], shell=True, cwd=ROOT, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode == 0:
        return ''
    return done.stderr.strip().partition('\n')[0] or f'exit code {done.returncode}'
