"""Measures what it costs only to receive the requests of the site, for bench/site. floor.c is the receiver."""
import contextlib
import ctypes
import resource
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .data import INTERVAL, LINES, Data
from .native import HEAD, Bodies, build_library


def run_receiver(library: str, epoll: int) -> tuple[float, int]:
    """Returns its processor seconds, and the number of lines that it has found."""
    receive, counts, began = ctypes.CDLL(library).receive_requests, (ctypes.c_size_t * 2)(), time.thread_time()
    receive(epoll, counts)
    return time.thread_time() - began, counts[0]


def send_round(clients: list[socket.socket], bodies: Bodies, round: int, spread: float) -> None:
    requests = [HEAD % (b'127.0.0.1', bodies.make_gzip_chunks(host, [round])) for host in range(len(clients))]
    began = max(bodies.data.time(round), time.time())
    for host, client in enumerate(clients):
        time.sleep(max(began + spread * host / len(clients) - time.time(), 0))
        client.sendall(requests[host])
    for client in clients:
        client.recv(4096)


def measure_floor(hosts: int, spread: float, seconds: int, folder: Path) -> float:
    """Returns the processor microseconds for a point."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    bodies, rounds = Bodies(Data(hosts, int(time.time())), folder), seconds // INTERVAL
    with socket.create_server(('127.0.0.1', 0)) as listener, select.epoll() as epoll, contextlib.ExitStack() as sockets, \
            ThreadPoolExecutor(1) as pool:
        clients = []
        for _ in range(hosts):
            clients.append(sockets.enter_context(socket.create_connection(listener.getsockname())))
            epoll.register(sockets.enter_context(listener.accept()[0]), select.EPOLLIN)
        receiver = pool.submit(run_receiver, build_library('floor', folder, '-lisal'), epoll.fileno())
        with clients[0]:  # Closing it ends the receiver.
            for round in range(rounds):
                send_round(clients, bodies, round, spread)
        used, lines = receiver.result()
    assert lines == hosts * rounds * LINES, f'the receiver has found {lines} lines'
    return 1e6 * used / lines
