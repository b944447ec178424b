"""What a judge reports of one case."""
from collections import Counter
from dataclasses import dataclass, field

UNTIMED_REPORT = 2.0  # seconds in which a member on a busy machine tells the others of a delivery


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
