"""Formats figures and tables as Markdown."""
from collections.abc import Iterable, Sequence

Cell = str | float | None


def format_cell(cell: Cell) -> str:
    if cell is None:
        return '-'
    if isinstance(cell, str):
        return cell
    return f'{cell:,.0f}' if abs(cell) >= 100 else f'{cell:.3g}'


def format_ratio(dividend: float | None, divisor: float | None) -> str:
    if not dividend or not divisor:
        return '-'
    ratio = dividend / divisor
    return f'{ratio:.2g}' if ratio < 10 else f'{ratio:,.0f}'


def format_table(headings: Sequence[str], rows: Iterable[Sequence[Cell]], text_columns: int = 1) -> str:
    rule = ['---'] * text_columns + ['---:'] * (len(headings) - text_columns)
    lines: list[Sequence[Cell]] = [headings, rule, *rows]
    return '\n'.join('| ' + ' | '.join(map(format_cell, line)) + ' |' for line in lines)
