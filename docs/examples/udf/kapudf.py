"""An agent for user defined functions (UDFs) in one file, with nothing but the standard library.

Write a class below Function and hand it to run() (a process for each use) or serve() (one process, a socket):

    class Double(kapudf.Function):
        options = {"field": [str]}

        def point(self, point):
            point["fields"][self.field] *= 2
            self.send(point)

    kapudf.run(Double)

A point is a dictionary: time (nanoseconds), name, database, retention_policy, group, dimensions, by_name, tags and fields.
The messages are described in src/stream/udf/udf.proto.
"""
import contextlib
import os
import socket
import struct
import sys
import threading

# ---- protobuf: what the messages below need of it ----

# A message is {field number: (name, kind)}. Kinds: int, bool, float, str, bytes, a message, [kind] for a list and
# {"value": kind} for a map with text as keys.
TAGS = {"value": str}
POINT = {1: ("time", int), 2: ("name", str), 3: ("database", str), 4: ("retention_policy", str), 5: ("group", str),
         6: ("dimensions", [str]), 7: ("tags", TAGS), 8: ("floats", {"value": float}), 9: ("ints", {"value": int}),
         10: ("strings", {"value": str}), 11: ("by_name", bool), 12: ("bools", {"value": bool})}
BEGIN = {1: ("name", str), 2: ("group", str), 3: ("tags", TAGS), 4: ("size", int), 5: ("by_name", bool)}
END = {1: ("name", str), 2: ("group", str), 3: ("time", int), 4: ("tags", TAGS), 5: ("by_name", bool)}
VALUE = {1: ("type", int), 2: ("value", bool), 3: ("value", int), 4: ("value", float), 5: ("value", str), 6: ("value", int)}
OPTION = {1: ("name", str), 2: ("values", [VALUE])}
INIT = {1: ("options", [OPTION]), 2: ("task", str), 3: ("node", str)}
INFO = {1: ("wants", int), 2: ("provides", int), 3: ("options", {"value": {1: ("types", [int])}})}
RESULT = {1: ("success", bool), 2: ("error", str)}
STATE = {1: ("state", bytes)}
KEEPALIVE = {1: ("time", int)}
FAILURE = {1: ("error", str)}
DATA = {16: ("begin", BEGIN), 17: ("point", POINT), 18: ("end", END)}
REQUEST = {1: ("info", {}), 2: ("init", INIT), 3: ("keepalive", KEEPALIVE), 4: ("snapshot", {}), 5: ("restore", STATE), **DATA}
RESPONSE = {1: ("info", INFO), 2: ("init", RESULT), 3: ("keepalive", KEEPALIVE), 4: ("snapshot", STATE), 5: ("restore", RESULT),
            6: ("error", FAILURE), **DATA}


def varint(n):
    n &= (1 << 64) - 1
    out = bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    out.append(n)
    return bytes(out)


def read_varint(data, at):
    n = shift = 0
    while True:
        n |= (data[at] & 127) << shift
        at += 1
        if data[at - 1] < 128:
            return n, at
        shift += 7


def entry(kind):
    return {1: ("key", str), 2: ("value", kind["value"])}


def is_map(kind):
    return isinstance(kind, dict) and "value" in kind


def encode_one(number, kind, value):
    if kind in (int, bool):
        return varint(number << 3) + varint(int(value))
    if kind is float:
        return varint(number << 3 | 1) + struct.pack("<d", value)
    data = value.encode() if kind is str else value if kind is bytes else encode(kind, value)
    return varint(number << 3 | 2) + varint(len(data)) + data


def encode(message, values):
    out = []
    for number, (name, kind) in message.items():
        if name not in values:
            continue
        if is_map(kind):
            out += [encode_one(number, entry(kind), {"key": k, "value": v}) for k, v in values[name].items()]
        elif isinstance(kind, list):
            out += [encode_one(number, kind[0], v) for v in values[name]]
        else:
            out.append(encode_one(number, kind, values[name]))
    return b"".join(out)


def decode_one(kind, raw):
    if kind is int:
        return raw - (1 << 64) if raw >> 63 else raw
    if kind is bool:
        return bool(raw)
    if kind is str:
        return raw.decode()
    return decode(kind, raw) if isinstance(kind, dict) else raw


def decode(message, data):
    values = {name: {} if is_map(kind) else [] if isinstance(kind, list) else kind() if isinstance(kind, type) else None
              for name, kind in message.values()}
    at = 0
    while at < len(data):
        key, at = read_varint(data, at)
        if key & 7 == 1:
            raw, at = struct.unpack_from("<d", data, at)[0], at + 8
        else:
            raw, at = read_varint(data, at)
            if key & 7 == 2:
                raw, at = data[at:at + raw], at + raw
        name, kind = message.get(key >> 3, (None, None))
        if name is None:
            continue
        if is_map(kind):
            pair = decode(entry(kind), raw)
            values[name][pair["key"]] = pair["value"]
        elif isinstance(kind, list):
            values[name].append(decode_one(kind[0], raw))
        else:
            values[name] = decode_one(kind, raw)
    return values


# ---- the agent ----

STREAM, BATCH = 0, 1


class Duration(int):
    """Nanoseconds: the type of an option like .period(10s)."""


TYPES = {bool: 0, int: 1, float: 2, str: 3, Duration: 4}
FIELDS = {bool: "bools", int: "ints", float: "floats", str: "strings"}  # in this order: True is an int, too
DATA_NAMES = {name for name, _ in DATA.values()}


class Function:
    """One use of the function. Options of the script become attributes before start() is called: the value of
    .field('x'), a tuple where there are several."""
    wants = provides = STREAM
    options = {}  # {"field": [str], "size": [int]}

    def start(self):
        """Raise ValueError when the options make no sense."""

    def point(self, point):
        """A point of a stream, or of a batch."""

    def begin(self, begin):
        """A batch begins: name, group, tags, size, by_name."""

    def end(self, end):
        """It ends: name, group, time, tags, by_name."""

    def snapshot(self):
        """The state as bytes, for restore() after a restart of the server or on another member."""
        return b""

    def restore(self, state):
        pass

    def send(self, point):
        message = dict(point, **{name: {} for name in FIELDS.values()})
        for key, value in point["fields"].items():
            name = next((name for kind, name in FIELDS.items() if isinstance(value, kind)), None)
            if name is None:
                raise TypeError(f"field {key} is a {type(value).__name__}")
            message[name][key] = value
        self.answer("point", message)

    def send_batch(self, begin, points, end):
        self.answer("begin", dict(begin, size=len(points)))
        for point in points:
            self.send(point)
        self.answer("end", end)

    def answer(self, name, message):
        data = encode(RESPONSE, {name: message})
        with self._lock:
            self._out.write(varint(len(data)) + data)


def handle(function, name, message):
    if name == "info":
        function.answer("info", {"wants": function.wants, "provides": function.provides, "options": {
            option: {"types": [TYPES[t] for t in types]} for option, types in function.options.items()}})
    elif name == "init":
        for option in message["options"]:
            values = tuple(value["value"] for value in option["values"])
            setattr(function, option["name"], values[0] if len(values) == 1 else values)
        try:
            function.start()
            function.answer("init", {"success": True})
        except (ValueError, AttributeError) as e:
            function.answer("init", {"success": False, "error": str(e)})
    elif name == "snapshot":
        function.answer("snapshot", {"state": function.snapshot()})
    elif name == "restore":
        function.restore(message["state"])
        function.answer("restore", {"success": True})
    elif name == "keepalive":
        function.answer("keepalive", message)
    elif name == "point":
        message["fields"] = {**message["floats"], **message["ints"], **message["strings"], **message["bools"]}
        function.point(message)
    elif name in DATA_NAMES:
        getattr(function, name)(message)


def frames(source, idle):
    """The messages that come in. Calls idle() before it waits for more."""
    data, at = b"", 0
    while True:
        try:
            size, start = read_varint(data, at)
        except IndexError:
            size, start = len(data) + 1, 0
        if start + size <= len(data):
            yield data[start:start + size]
            at = start + size
            continue
        idle()
        more = source.read1(1 << 16)
        if not more:
            return
        data, at = data[at:] + more, 0


def run(make, source=None, out=None):
    """Works as a UDF on standard input and output until the input ends."""
    function = make()
    function._out, function._lock = out or sys.stdout.buffer, threading.Lock()
    for frame in frames(source or sys.stdin.buffer, function._out.flush):
        try:
            for name, message in decode(REQUEST, frame).items():
                if message is not None:
                    handle(function, name, message)
        except Exception as e:
            function.answer("error", {"error": f"{type(e).__name__}: {e}"})
            function._out.flush()
            raise


def run_at(make, connection):
    with contextlib.suppress(ConnectionError), connection, connection.makefile("rb") as source, connection.makefile("wb") as out:
        run(make, source, out)


def serve(make, path):
    """Works as a UDF for each connection to the socket at `path`."""
    if os.path.exists(path):
        os.remove(path)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path)
        listener.listen()
        while True:
            connection, _ = listener.accept()
            threading.Thread(target=run_at, args=(make, connection), daemon=True).start()
            del connection  # the thread closes it; Kapacitor 1.x waits for that
