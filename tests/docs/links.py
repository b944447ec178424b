#!/usr/bin/env python3
"""Checks that links between the pages lead to a file and a heading, and so do the paths of pages that the code names.

usage: links.py
"""
import functools
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = ('bench', 'cmd', 'debian', 'docs', 'etc', 'scripts', 'src', 'tests', 'web/src')
NAMED_PAGE = re.compile(r'(?<![\w/.-])(docs/[\w/-]+\.md(?:#[\w-]+)?)')


def prose(page: pathlib.Path) -> str:
    return re.sub(r'(?ms)^ *```.*?^ *```', '', page.read_text())


@functools.cache
def anchors(page: pathlib.Path) -> set[str]:
    """The anchors that GitHub gives the headings."""
    return {re.sub(r'[^\w -]', '', title.lower()).replace(' ', '-') for title in re.findall(r'(?m)^#+ (.*)', prose(page))}


def target_of(link: str, folder: pathlib.Path, page: pathlib.Path) -> pathlib.Path | None:
    path, _, anchor = link.partition('#')
    target = (folder / path).resolve() if path else page
    return target if target.exists() and (not anchor or anchor in anchors(target)) else None


def problems() -> list[str]:
    files = [*ROOT.glob('*.md'), ROOT / 'Makefile', *(f for name in FOLDERS for f in (ROOT / name).rglob('*'))]
    files = [f for f in files if f.is_file() and not {'node_modules', '__pycache__'} & set(f.parts)]
    found, linked = [], set()
    for file in files:
        links = [(link, ROOT) for link in NAMED_PAGE.findall(file.read_text(errors='replace'))]
        if file.suffix == '.md':
            text = re.sub(r'`[^`\n]*`', '', prose(file))
            links += [(link, file.parent) for link in re.findall(r'\]\(([^)\s]+)\)', text) if not re.match(r'[a-z]+:', link)]
        for link, folder in links:
            target = target_of(link, folder, file)
            if not target:
                found.append(f'{file.relative_to(ROOT)}: {link} leads nowhere')
            elif file.name == 'README.md' and file.is_relative_to(ROOT / 'docs'):
                linked.add(target)
    pages = [f for f in (ROOT / 'docs').rglob('*.md') if f != ROOT / 'docs/README.md']
    return found + [f'{page.relative_to(ROOT)} is in no index' for page in pages if page not in linked]


if __name__ == '__main__':
    sys.exit('\n'.join(problems()) or 0)
