"""The allowances of the judges. Each one excuses a deviation only because the manual documents it as a limit."""
import pathlib
from typing import NamedTuple

DOCS = pathlib.Path(__file__).resolve().parents[2] / 'docs'


class Allowance(NamedTuple):
    name: str  # A verdict prints it after the number of messages that the allowance has excused.
    page: str  # The page of the manual that has the limit, relative to docs.
    quote: str  # A few words of that limit, as the page has them.

    def is_documented(self) -> bool:
        return self.quote in ' '.join((DOCS / self.page).read_text().split())
