"""The judge's parts in C. They are compiled for each case, because it also runs servers of other commits."""
import ctypes
import subprocess
from pathlib import Path

from .data import KINDS, Data

HEAD = (b'POST /write?db=telegraf HTTP/1.1\r\nHost: %s:9092\r\nUser-Agent: Telegraf\r\nTransfer-Encoding: chunked\r\n'
        b'Content-Encoding: gzip\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n%s')


def build_library(name: str, folder: Path, *libraries: str) -> str:
    library = str(folder / f'{name}.so')
    subprocess.run(['cc', '-O2', '-shared', '-fPIC', '-o', library, Path(__file__).with_name(f'{name}.c'), *libraries], check=True)
    return library


class Bodies:
    """Makes the bodies of requests, on one thread."""

    def __init__(self, data: Data, folder: Path, shuffles: bool = True) -> None:
        self.data, self.shuffles = data, shuffles
        self.library = ctypes.PyDLL(build_library('body', folder, '-lisal'))
        self.buffer = ctypes.create_string_buffer(2 << 20)

    def fill_buffer(self, host: int, rounds: list[int]) -> int:
        size = 0
        for round in rounds:
            form = self.data.form(host % KINDS, round, self.data.planted(round).get(host, ()))
            seed = ctypes.c_uint64(hash((round, host)) * self.shuffles)
            size = self.library.add_lines(self.buffer, ctypes.c_size_t(size), form, host, round, seed)
        return size

    def make_text(self, host: int, rounds: list[int]) -> bytes:
        return ctypes.string_at(self.buffer, self.fill_buffer(host, rounds))

    def make_gzip_chunks(self, host: int, rounds: list[int]) -> bytes:
        return ctypes.string_at(self.buffer, self.library.pack(self.buffer, ctypes.c_size_t(self.fill_buffer(host, rounds))))
