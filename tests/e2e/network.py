"""Machines on one switch: network namespaces on a bridge, whose nftables rules drop packets. Needs root or scripts/isolate.

The test itself is the machine HUB. It sends the data, and receives the alerts.
"""
import os
import pathlib
import subprocess

HUB = 'hub'


def sh(*args: object, check: bool = True, **more: object) -> subprocess.CompletedProcess[str]:
    done = subprocess.run([str(a) for a in args], capture_output=True, text=True, **more)
    if check and done.returncode:
        raise RuntimeError(f'{" ".join(done.args)}: {done.stderr.strip()}')
    return done


def enter_host(namespace: str, etc: pathlib.Path) -> list[str]:
    """What to put before a command so that it runs in a network namespace, where the files in `etc` replace those of /etc."""
    script = 'for file in "$0"/*; do mount --bind "$file" "/etc/${file##*/}"; done; exec "$@"'
    return ['ip', 'netns', 'exec', namespace, 'sh', '-ec', script, str(etc)]


class Network:
    def __init__(self, subnet: str) -> None:
        self.subnet, self.prefix = subnet, f'k{os.getpid() % 100000}'
        self.switch = self.prefix + 'h'  # the namespace of the bridge
        self.address = {HUB: f'{subnet}.254'}
        self.cuts: set[tuple[str, str]] = set()  # source and target
        self.losses: dict[str, str] = {}  # target: the condition of nftables for packets that are lost
        self.filters: dict[str, list[str]] = {}  # machine: the conditions for packets between it and the others that are lost
        sh('ip', 'netns', 'add', self.switch)
        sh('ip', '-n', self.switch, 'link', 'add', 'br0', 'up', 'type', 'bridge')
        sh('ip', 'link', 'add', self.prefix, 'type', 'veth', 'peer', 'name', HUB, 'netns', self.switch)
        self.plug(HUB)
        sh('ip', 'address', 'add', f'{self.address[HUB]}/24', 'dev', self.prefix)
        sh('ip', 'link', 'set', self.prefix, 'up')

    def namespace(self, machine: str) -> str:
        return f'{self.prefix}-{machine}'

    def at(self, machine: str) -> list[str]:
        """What to put before a command so that it runs on that machine."""
        return ['ip', 'netns', 'exec', self.namespace(machine)]

    def plug(self, port: str) -> None:
        sh('ip', '-n', self.switch, 'link', 'set', port, 'master', 'br0', 'up')

    def add(self, machine: str) -> str:
        """Makes a machine, and returns its address."""
        self.address[machine] = f'{self.subnet}.{len(self.address)}'
        sh('ip', 'netns', 'add', self.namespace(machine))
        sh('ip', '-n', self.namespace(machine), 'link', 'set', 'lo', 'up')
        sh('ip', '-n', self.switch, 'link', 'add', machine, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', self.namespace(machine))
        self.connect(machine)
        return self.address[machine]

    def connect(self, machine: str) -> None:
        """The machine has an interface eth0, and the switch has one with the machine's name."""
        self.plug(machine)
        sh('ip', '-n', self.namespace(machine), 'address', 'add', f'{self.address[machine]}/24', 'dev', 'eth0')
        sh('ip', '-n', self.namespace(machine), 'link', 'set', 'eth0', 'up')

    def apply(self) -> None:
        rules = [f'iifname "{source}" oifname "{target}"' for source, target in self.cuts]
        rules += [f'iifname != "{HUB}" oifname "{target}" {condition}' for target, condition in self.losses.items()]
        rules += [f'{near} "{machine}" {far} != "{HUB}" {condition}' for machine, conditions in self.filters.items()
                  for condition in conditions for near, far in (('iifname', 'oifname'), ('oifname', 'iifname'))]
        chain = 'type filter hook forward priority 0;\n' + ''.join(f'ether type ip {rule} drop\n' for rule in rules)
        sh('ip', 'netns', 'exec', self.switch, 'nft', '-f', '-',
           input=f'add table bridge t\ndelete table bridge t\ntable bridge t {{\nchain forward {{\n{chain}}}\n}}\n')

    def cut(self, pairs: set[tuple[str, str]]) -> None:
        """From now on the switch silently drops what the first of a pair sends to the second."""
        self.cuts = self.cuts | pairs
        self.apply()

    def split(self, some: list[str], others: list[str]) -> None:
        self.cut({(a, b) for a in some for b in others} | {(b, a) for a in some for b in others})

    def lose(self, target: str, percent: int, protocol: str | None = None) -> None:
        """Drops a share of what the other machines, except HUB, send to this one."""
        self.losses[target] = (f'ip protocol {protocol} ' if protocol else '') + f'numgen random mod 100 < {percent}'
        self.apply()

    def block_port(self, machine: str, port: int) -> None:
        """Drops the TCP connections to this port between the machine and the others, except HUB."""
        self.filters[machine] = [f'tcp dport {port}', f'tcp sport {port}']
        self.apply()

    def lose_large_packets(self, machine: str) -> None:
        """Drops the packets above 1,400 bytes between the machine and the others, except HUB, as a tunnel with a wrong MTU does."""
        self.filters[machine] = ['ip length > 1400']
        self.apply()

    def heal(self, target: str | None = None) -> None:
        """Packets to this machine, or to all, arrive again."""
        self.cuts = {cut for cut in self.cuts if target not in (None, cut[1])}
        self.filters = {machine: conditions for machine, conditions in self.filters.items() if target not in (None, machine)}
        self.losses = {machine: loss for machine, loss in self.losses.items() if target not in (None, machine)}
        self.apply()

    def parted(self, a: str, b: str) -> bool:
        return (a, b) in self.cuts or (b, a) in self.cuts

    def close(self) -> None:
        sh('ip', 'link', 'del', self.prefix, check=False)
        for namespace in [self.namespace(machine) for machine in self.address if machine != HUB] + [self.switch]:
            sh('ip', 'netns', 'del', namespace, check=False)
