"""What a judge reports of one case."""
from collections import Counter
from dataclasses import dataclass, field

UNTIMED_REPORT = 2.0  # seconds in which a member on a busy machine tells the others of a delivery


# The properties of docs/internals/protocol.md, each with the findings that violate it. A lost point shows in a value or a count.
PROPERTIES = {
    '1 Availability': ('lost', 'late', 'pause', 'no response', 'other levels', 'promise 4'),
    '2 Durability': ('wrong', 'false', 'false recovery', 'wrong value stays', 'window miscounted', 'falsely dead'),
    '3 Convergence': ('several views', 'the clone keeps running', 'status has a problem', 'status untrue', 'impaired and not reported',
                      'list of alerts', 'list of incidents', 'last message differs', 'last message is an old state', 'promise 2', 'promise 8'),
    '4 Once': ('twice', 'a call is repeated', 'promise 6'),
}


def name_property(kind: str) -> str:
    """Returns the kind of a finding, such as 'lost in cpu', followed by the property that it violates, if any."""
    base = kind.partition(' in ')[0].partition(',')[0]
    return kind + ''.join(f' (property {name})' for name, kinds in PROPERTIES.items() if base in kinds)


@dataclass
class Verdict:
    findings: list[tuple[str, str]] = field(default_factory=list)  # the kind, and an example
    notes: list[str] = field(default_factory=list)  # figures, and what does not fail the case
    is_timed: bool = True

    def find(self, kind: str, text: str = '') -> None:
        self.findings.append((kind, text))

    def note_excused(self, counts: Counter[str]) -> None:
        self.notes.append('excused: ' + (', '.join(f'{n} {kind}' for kind, n in sorted(counts.items()) if n) or 'nothing'))

    def find_delay(self, kind: str, text: str) -> None:
        """With --untimed a delay does not fail the case."""
        if self.is_timed:
            self.find(kind, text)
        else:
            self.notes.append(f'{kind}: {text}')

    def format_report(self, title: str) -> str:
        lines = [f'{"FAIL" if self.findings else "ok  "} {title}']
        lines += [f'{name_property(kind)}: {text}'.removesuffix(': ') for kind, text in self.findings] + [f'({note})' for note in self.notes]
        return '\n'.join(lines).replace('\n', '\n    ') + '\n'
