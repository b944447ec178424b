"""Gates stand between a server and a working peer, and make the peer fail in one of WAYS."""
import contextlib
import os
import socket
import threading
import time

WAYS = REFUSES, SILENT, TRICKLES, LOSES = 'refuses', 'is silent', 'trickles', 'loses all packets'
HOST = '127.0.0.2'  # of all gates. For LOSES the test drops its packets
NAME_SERVER = '127.0.0.3'
TRICKLE_S = 3  # for each byte: shorter than any time limit


def start_thread(function, *args):
    def run():
        with contextlib.suppress(OSError):
            function(*args)
    threading.Thread(target=run, daemon=True).start()


def shut_down(*sockets):
    for one in sockets:
        with contextlib.suppress(OSError):
            one.shutdown(socket.SHUT_RDWR)
        one.close()


class Gate:
    """Forwards connections from HOST, or from the Unix socket `path`, to this port of 127.0.0.1."""

    def __init__(self, port, path=None, edit_response=lambda data: data):
        self.port, self.path, self.edit_response = port, path, edit_response
        self.way, self.connections = None, set()
        self.passed, self.held = bytearray(), 0  # what the peer was sent; connections that have met the failure
        self.listen()

    def listen(self):
        if self.path:
            self.path.unlink(missing_ok=True)
        self.listener = socket.create_server(str(self.path), family=socket.AF_UNIX) if self.path else socket.create_server((HOST, self.port))
        start_thread(self.accept, self.listener)

    def accept(self, listener):
        while True:
            pair = listener.accept()[0], socket.create_connection(('127.0.0.1', self.port))
            self.connections.update(pair)
            start_thread(self.forward, *pair, False)
            start_thread(self.forward, *reversed(pair), True)

    def forward(self, source, target, is_response):
        """A connection that has met the failure never recovers, so only a time limit frees the server from it."""
        way = None
        try:
            while data := source.recv(65536):
                self.held += bool(self.way and not way)
                way = way or self.way
                if way in (SILENT, LOSES):
                    continue
                if not is_response:
                    target.sendall(data)
                    self.passed += data
                elif way == TRICKLES:
                    for byte in self.edit_response(data):
                        time.sleep(TRICKLE_S)
                        target.sendall(bytes([byte]))
                else:
                    target.sendall(self.edit_response(data))
        finally:
            if not (is_response and self.way == SILENT):
                self.connections -= {source, target}
                shut_down(source, target)

    def switch(self, way):
        was_closed, self.way = self.way == REFUSES, way
        if way == REFUSES:
            shut_down(self.listener, *self.connections)
        elif was_closed:
            self.listen()


class NameServer:
    """All names below .test have the address HOST, and no others exist (RFC 1035, 4.1)."""

    def __init__(self):
        self.way, self.held = None, 0
        self.listen()

    def listen(self):
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind((NAME_SERVER, 53))
        start_thread(self.serve, self.socket)

    def serve(self, own):
        while (received := own.recvfrom(512))[0]:
            query, sender = received
            question = query[12:query.index(0, 12) + 5]
            exists, has_address = question[:-4].endswith(b'\4test\0'), question.endswith(b'\4test\0\0\1\0\1')
            head = query[:2] + bytes([0x85, 0x80 if exists else 0x83, 0, 1, 0, has_address, 0, 0, 0, 0])
            if self.way:
                self.held += 1
            else:
                own.sendto(head + question + (b'\xc0\x0c\0\1\0\1\0\0\0\0\0\4' + socket.inet_aton(HOST)) * has_address, sender)

    def switch(self, way):
        was_closed, self.way = self.way == REFUSES, way
        if way == REFUSES:
            shut_down(self.socket)
        elif was_closed:
            self.listen()


class PipeReader:
    """Copies a named pipe into a file."""

    def __init__(self, pipe, file):
        self.pipe, self.file, self.way, self.held = pipe, file, None, 0
        os.mkfifo(pipe)
        file.touch()
        start_thread(self.copy)

    def copy(self):
        while self.pipe.exists():
            if self.way != REFUSES:
                with open(self.pipe, 'r+b', 0) as source, open(self.file, 'ab', 0) as target:
                    while self.way != REFUSES:
                        self.held += bool(self.way)
                        target.write(source.read({None: 65536, TRICKLES: 1}.get(self.way, 0)))
                        time.sleep(0.2 if self.way else 0)
            time.sleep(0.2)

    def switch(self, way):
        self.way = way


class Program:
    """Appends its input to the file `output`."""
    SCRIPT = f'''cd "$1"
        while read -r way <way; do
            case $way in None) exec cat >>output ;; {REFUSES}) exit 1 ;; {TRICKLES}) printf . ;; esac
            sleep 1
        done'''

    def __init__(self, folder):
        self.folder, self.output = folder, folder / 'output'
        self.output.touch()
        self.switch(None)

    def switch(self, way):
        (self.folder / 'next').write_text(f'{way}\n')
        (self.folder / 'next').rename(self.folder / 'way')
