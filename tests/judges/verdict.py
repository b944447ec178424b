"""What a judge reports of one case."""
from dataclasses import dataclass, field


@dataclass
class Verdict:
    findings: list[tuple[str, str]] = field(default_factory=list)  # the kind, and an example
    notes: list[str] = field(default_factory=list)  # figures, and what does not fail the case

    def find(self, kind: str, text: str = '') -> None:
        self.findings.append((kind, text))
