"""A real InfluxDB 1.x with its own folder and ports, for tests: the `influxd` of Debian's package. And a mock of InfluxDB 2 and 3, which
Debian does not have."""
import collections
import functools
import gzip
import http.server
import json
import pathlib
import re
import ssl
import struct
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request
import zlib

from cluster import Failed, Member, free_ports, self_signed, wait_for

WRITE_LINES = 5000  # The time limit of a request must not depend on how much a test writes. InfluxDB's manual recommends this size.


class StatementFailed(Failed, OSError):
    """wait_for() asks again after it: a task creates its database in the background."""


class InfluxDB:
    def __init__(self, folder, name='influxdb', subscriber=True, auth=False, https=False):
        self.folder = pathlib.Path(folder) / name
        self.folder.mkdir()
        self.http, self.rpc = free_ports(2)
        self.url = f'http{"s" if https else ""}://127.0.0.1:{self.http}'
        self.certificate = key = self.context = None
        if https:
            self.certificate, key = self_signed(self.folder)
            self.context = ssl.create_default_context(cafile=self.certificate)
        self.user = self.process = None
        (self.folder / 'influxdb.conf').write_text(f'''reporting-disabled = true
bind-address = "127.0.0.1:{self.rpc}"
[meta]
  dir = "{self.folder}/meta"
[data]
  dir = "{self.folder}/data"
  wal-dir = "{self.folder}/wal"
  index-version = "inmem"
[http]
  bind-address = "127.0.0.1:{self.http}"
  log-enabled = false
  auth-enabled = {str(auth).lower()}
  https-enabled = {str(https).lower()}
  https-certificate = "{self.certificate}"
  https-private-key = "{key}"
[monitor]
  store-enabled = false
[subscriber]
  enabled = {str(subscriber).lower()}
  http-timeout = "5s"
  insecure-skip-verify = true
''')

    def start(self):
        log = open(self.folder / 'influxd.log', 'ab')
        self.process = subprocess.Popen(['influxd', '-config', self.folder / 'influxdb.conf'],
                                        stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        log.close()
        wait_for('InfluxDB answers', self.answers, 30)
        return self

    def answers(self):
        try:
            return urllib.request.urlopen(self.url + '/ping', timeout=2, context=self.context).status == 204
        except OSError:
            return False

    def make_section(self, name='default', is_default=True):
        """The configuration of a member that queries and writes, and does not subscribe."""
        return (f'[[influxdb]]\n  enabled = true\n  default = {str(is_default).lower()}\n  name = "{name}"\n  urls = ["{self.url}"]\n'
                '  disable-subscriptions = true\n')

    def parameters(self, **more):
        if self.user:
            more['u'], more['p'] = self.user
        return urllib.parse.urlencode(more)

    def query(self, text, db='d'):
        """The series of the answer's first result."""
        with urllib.request.urlopen(f'{self.url}/query?{self.parameters(q=text, db=db)}', data=b'',
                                    timeout=30, context=self.context) as answer:
            result = json.load(answer)['results'][0]
        if 'error' in result:
            raise StatementFailed(result['error'])
        return result.get('series', [])

    def write(self, lines, db='d', precision='s', rp=''):
        lines = list(lines)
        for first in range(0, len(lines), WRITE_LINES):
            urllib.request.urlopen(f'{self.url}/write?{self.parameters(db=db, rp=rp, precision=precision)}',
                                   data='\n'.join(lines[first:first + WRITE_LINES]).encode(), timeout=30, context=self.context)

    def subscriptions(self):
        """{(database, policy, name): (mode, destinations)}"""
        return {(s['name'], row[0], row[1]): (row[2], sorted(row[3]))
                for s in self.query('SHOW SUBSCRIPTIONS') for row in s['values']}

    def stop(self):
        if self.process and self.process.poll() is None:
            self.process.terminate()
            self.process.wait(20)


class SharedServers(unittest.TestCase):
    """Servers that run until the last test of the class has ended. A test that fails prints the logs of the members."""
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix='kapacitor-e2e-')))
        cls.members = []

    @classmethod
    def start_influxdb(cls, name='influxdb', databases=('d',), subscriber=False):
        influx = InfluxDB(cls.folder, name, subscriber)
        cls.addClassCleanup(influx.stop)
        influx.start()
        for database in databases:
            influx.query(f'CREATE DATABASE {database}')
        return influx

    @classmethod
    def start_member(cls, build, sections, name='member'):
        member = Member(build, cls.folder, name)
        member.set_influxdb(sections)
        cls.members.append(member)
        cls.addClassCleanup(member.stop)
        return member.start()

    def run(self, result):
        before = len(result.failures + result.errors)
        super().run(result)
        if len(result.failures + result.errors) > before:
            for member in self.members:
                print(f'--- {member.hostname}\n{member.tail(30)}', flush=True)


NAME = r'(?:\\.|[^\\,= ])+'
TEXT = r'"(?:\\.|[^"\\])*"'
LINE = re.compile(rf'({NAME}(?:,{NAME}={NAME})*) ({NAME}=(?:{TEXT}|[^", ]+)(?:,{NAME}=(?:{TEXT}|[^", ]+))*)(?: (-?\d+))?')
FIELD = re.compile(rf'({NAME})=({TEXT}|[^", ]+)')
CHUNK = 10000       # rows
UNITS = {'ns': 1, 'us': 10**3, 'ms': 10**6, 's': 10**9}
# The mock refuses other parameters, so that a new one cannot pass unread. Neither version reads `consistency`.
PARAMETERS = {'/write': {'db', 'rp', 'precision', 'consistency'}, '/query': {'q', 'db', 'chunked', 'epoch'},
              '/api/v2/query': {'org', 'orgID'}}


def value_of(text):
    """Of a field: the type and the value; None: there is no such type. Both versions have unsigned integers, 1.x has none."""
    for kind, pattern, read in (('string', TEXT, lambda s: re.sub(r'\\(["\\])', r'\1', s[1:-1])), ('integer', r'-?\d+i', lambda s: int(s[:-1])),
                                ('unsigned', r'\d+u', lambda s: int(s[:-1])), ('boolean', 'true|false|t|f', lambda s: s[0] in 'tT'),
                                ('float', r'[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?', float)):
        if re.fullmatch(pattern, text, re.IGNORECASE if kind in ('boolean', 'float') else 0):
            return kind, read(text)
    return None


def packed(value):
    """MessagePack, as github.com/tinylib/msgp writes it."""
    if value is None or isinstance(value, bool):
        return {None: b'\xc0', False: b'\xc2', True: b'\xc3'}[value]
    if isinstance(value, int):
        return bytes([value]) if 0 <= value < 128 else b'\xd3' + struct.pack('>q', value)
    if isinstance(value, float):
        return b'\xcb' + struct.pack('>d', value)
    if isinstance(value, str):
        return b'\xdb' + struct.pack('>I', len(value.encode())) + value.encode()
    if isinstance(value, dict):
        return b'\xdf' + struct.pack('>I', len(value)) + b''.join(packed(key) + packed(v) for key, v in value.items())
    return b'\xdd' + struct.pack('>I', len(value)) + b''.join(map(packed, value))


@functools.cache
def holds(condition, tags):
    """Comparisons of "NAME"::tag, joined by AND and OR in parentheses. A missing tag is ''."""
    def compare(found):
        value, literal = dict(tags).get(found[1], ''), re.sub(r"\\(['/])", r'\1', found[3][1:-1])
        return 'FT'[bool(re.search(literal, value) if '~' in found[2] else value == literal) != found[2].startswith('!')]
    text = re.sub(r""" "([^"]+)"::tag\ (=|!=|=~|!~)\ ('(?:\\.|[^'\\])*'|/(?:\\.|[^/\\])*/) """, compare, condition, flags=re.VERBOSE)
    while '(' in text:
        text = re.sub(r'\(([^()]*)\)', lambda found: 'FT'[(all if 'AND' in found[1] else any)(v == 'T' for v in found[1].split()[::2])], text)
    return text == 'T'


class Refused(Exception):
    """The status of InfluxDB 3.0 to 3.6, and the message."""


class BadLine(Exception):
    """Why a line is not written."""


class Conflict(BadLine):
    """A field has another type in the database."""


class InfluxDBMock:
    """What InfluxDB 2 and InfluxDB 3 Core answer to Kapacitor, at the addresses of 1.x and to Flux, as of the version that it is given. It
    follows https://github.com/influxdata/influxdb at v2.7.12, at v3.6.0 for 3.0 to 3.6 (influxdb3_server/src/http/v1.rs), and at v3.10.1
    for 3.7 to 3.10 (core/iox_v1_query_api, core/iox_query_influxql). RELEASES has one version of each kind.

    - 3.0 to 3.6 decode the first gzip member of a request only, and answer as if it had been all. 3.7 and 2 decode all.
    - 2 answers in MessagePack to who accepts it, and writes 5.0 as 5 in JSON, as 1.x does.
    - 3.0 to 3.6 refuse MessagePack, and any query that cannot be planned, with 500 and plain text. They write 5.0.
    - 3.7 writes MessagePack with arrays in place of maps, and 5.0 as 5 in both formats. Errors of a statement come with 200. A chunked
      response without rows is empty.
    - 3 has a database for each policy, and refuses a policy in the FROM clause of SHOW FIELD KEYS.
    - 3.0 to 3.6 send long results in chunks without "partial"; 2 and 3.7 mark them, as 1.x does.
    - 3 makes databases with their first point; 2 has the buckets that it was given.
    - 3 takes all lines or none, and names the first bad one. 2 takes none if it cannot parse one, but drops only the points with a
      conflict of types.
    - 2 takes an unknown precision, such as u, m or h, for nanoseconds. 3 refuses m and h.

    buckets: {'database/policy': [(measurement, tags, fields, time)]}; without a policy it is `autogen`.
    max_hours: 3 refuses a query whose points are in more hours, as it does one that would read too many files."""

    RELEASES = ('2.7.12', '3.6.0', '3.10.1')
    max_hours = None

    def __init__(self, version='3.2.1', token='', buckets=()):
        self.version, self.token, self.requests, self.statements = version, token, [], []
        self.major, self.minor = (int(part) for part in version.split('.')[:2])
        self.buckets, self.types = {name: [] for name in buckets}, {}
        mock = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = 'HTTP/1.1'

            def answer(self):
                url = urllib.parse.urlparse(self.path)
                body = self.rfile.read(int(self.headers.get('Content-Length', 0)))
                mock.requests.append((self.path, self.headers, body))
                if mock.token and self.headers.get('Authorization') not in (f'Token {mock.token}', f'Bearer {mock.token}'):
                    status, answer = 401, mock.refusal('unauthorized', 'the request was not authenticated')
                else:
                    asked = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
                    route = {'/ping': mock.ping, '/write': mock.write, '/query': mock.query, '/api/v2/query': mock.flux}.get(url.path)
                    if route and (unread := asked.keys() - PARAMETERS.get(url.path, set())):
                        status, answer = 501, f'the mock does not read {unread}'
                    else:
                        status, answer = route(asked, self.headers, body) if route else (404, 'not found')
                text = answer if isinstance(answer, bytes) else (answer if isinstance(answer, str) else json.dumps(answer)).encode()
                self.send_response(status)
                self.send_header('X-Influxdb-Version', mock.version if mock.major > 2 else 'v' + mock.version)
                if status != 204:
                    self.send_header('Content-Length', str(len(text)))
                self.end_headers()
                self.wfile.write(b'' if status == 204 else text)
            do_GET = do_POST = answer

            def log_message(self, *args):
                pass

        self.server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
        self.server.daemon_threads = True
        self.server.handle_error = lambda *_: None     # who asks may have gone
        self.url = f'http://127.0.0.1:{self.server.server_address[1]}'
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def stop(self):
        self.server.shutdown()
        self.server.server_close()

    def refusal(self, code, message):
        return {'error': message} if self.major > 2 else {'code': code, 'message': message}

    def ping(self, asked, headers, body):
        return (200, {'version': self.version}) if self.major > 2 else (204, '')

    @staticmethod
    def bucket(db, rp):
        return db if rp in ('', 'autogen', 'default') else f'{db}/{rp}'

    # --- writing ---

    def unpack(self, body):
        if self.is_early_3:
            return zlib.decompressobj(31).decompress(body)      # the first member
        return gzip.decompress(body)

    def point(self, bucket, line, unit_ns, types):
        """Raises BadLine. `types` gets those of new fields."""
        found = LINE.fullmatch(line)
        if not found:
            raise BadLine('invalid line protocol')
        if self.major == 2 and len(found[1]) > 65535:
            raise BadLine(f'max key length exceeded: {len(found[1])} > 65535')
        (measurement, *tags), fields = re.findall(rf'(?:{NAME}=)?{NAME}', found[1]), {}
        for name, text in FIELD.findall(found[2]):
            kind, fields[name] = value_of(text) or (None, None)
            if not kind:
                raise BadLine(f'invalid value {text}')
            if (known := types.setdefault((bucket, measurement, name), kind)) != kind:
                raise Conflict(f'field type conflict: input field "{name}" on measurement "{measurement}" is type {kind}, '
                               f'already exists as type {known}' if self.major == 2 else
                               f"invalid column type for column '{name}', expected iox::column_type::field::{known}, "
                               f'got iox::column_type::field::{kind}')
        return measurement, dict(tag.split('=', 1) for tag in tags), fields, int(found[3] or 0) * unit_ns

    def write(self, asked, headers, body):
        name = self.bucket(asked['db'], asked.get('rp', ''))
        body = self.unpack(body) if headers.get('Content-Encoding') == 'gzip' else body
        return (self.write_2 if self.major == 2 else self.write_3)(name, asked.get('precision', 'ns'), body)

    def write_2(self, name, precision, body):
        """http/legacy/write_handler.go, models/points.go"""
        if name not in self.buckets:
            return 404, self.refusal('not found', 'no dbrp mapping found')
        points, unparsed, conflicts, types = [], [], [], dict(self.types)
        for line in body.decode(errors='replace').splitlines():
            try:
                points.append(self.point(name, line, UNITS.get(precision, 1), types))
            except Conflict as why:
                conflicts.append(why)
            except BadLine as why:
                unparsed.append(f"unable to parse '{line}': {why}")
        if unparsed:
            return 400, self.refusal('invalid', '\n'.join(unparsed))
        self.store(name, points, types)
        if conflicts:
            return 422, self.refusal('unprocessable entity',
                                     f'failure writing points to database: partial write: {conflicts[0]} dropped={len(conflicts)}')
        return 204, ''

    def write_3(self, name, precision, body):
        """influxdb3_server/src/http.rs, influxdb3_write/src/write_buffer/validator.rs, core/iox_http/src/write/params.rs"""
        unit_ns = (UNITS | {'n': 1, 'u': 1000}).get(precision)
        if not unit_ns:
            return 400, {'error': f'unknown variant `{precision}`'}
        try:
            lines = body.decode().splitlines()
        except UnicodeDecodeError as why:
            return 500 if self.is_early_3 else 400, f'body content is not valid utf8: invalid utf-8 sequence from index {why.start}'
        points, types = [], dict(self.types)
        for number, line in enumerate(lines, 1):
            try:
                points.append(self.point(name, line, unit_ns, types))
            except BadLine as why:
                return 400, {'error': 'parsing failed for write_lp endpoint' if self.is_early_3 else 'line protocol parsing error',
                             'data': {'original_line': line, 'line_number': number, 'error_message': str(why)}}
        self.store(name, points, types)
        return 204, ''

    def store(self, name, points, types):
        self.types.update(types)
        self.buckets.setdefault(name, []).extend(points)

    # --- asking ---

    @staticmethod
    def time(ns):
        seconds, rest = divmod(ns, 10**9)
        return time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(seconds)) + (f'.{rest:09d}'.rstrip('0') if rest else '') + 'Z'

    @property
    def is_early_3(self):
        return self.major > 2 and self.minor < 7

    def query(self, asked, headers, body):
        """SHOW FIELD KEYS, and SELECT of all fields, of some "NAME"::field or of count(*): between two times in nanoseconds, with
        conditions on "NAME"::tag, by tags when the statement groups, with ORDER BY time and LIMIT."""
        accept = headers.get('Accept', '*/*')
        if headers.get('Content-Type', 'application/x-www-form-urlencoded') != 'application/x-www-form-urlencoded':
            return 400, 'invalid mime type'
        if self.is_early_3 and accept not in ('*/*', 'application/json', 'application/csv', 'text/csv'):
            return 500, f'invalid mime type ({accept})'
        text, is_packed = asked['q'], accept == 'application/x-msgpack'
        self.statements.append(text)
        try:
            parts = self.field_keys(text) if text.startswith('SHOW FIELD KEYS') else self.select(text, asked, is_packed)
        except Refused as refusal:
            status, message = refusal.args
            if self.is_early_3:
                return status, message if status == 500 else {'error': message}
            return 200, self.document({'statement_id': 0, 'error': message}, is_packed)
        if asked.get('chunked') != 'true':
            return 200, self.document({'statement_id': 0, **({'series': parts} if parts else {})}, is_packed)
        if not parts and (self.major == 2 or self.is_early_3):
            return 200, self.document({'statement_id': 0}, is_packed)
        return 200, b''.join(self.document({'statement_id': 0, 'series': [part]}, is_packed) for part in parts)

    def document(self, result, is_packed):
        if not is_packed:
            return json.dumps({'results': [result]}).encode() + (b'\r\n' if self.is_early_3 else b'\n' if self.major == 2 else b'')
        if self.major == 2:
            return packed({'results': [result]})
        return packed([[[[list(part.values()) for part in v] if key == 'series' else v for key, v in result.items()]]])

    def field_keys(self, text):
        db, rp, measurement = re.fullmatch(r'SHOW FIELD KEYS ON "([^"]+)" FROM (?:"([^"]+)"\.)?(?:"([^"]+)"|/\.\*/)', text).groups()
        name = db if self.major > 2 else self.bucket(db, rp or '')
        if name not in self.buckets:
            raise Refused(404, f'Database {db} not found' if self.major > 2 and not self.is_early_3 else f'database not found: {db}')
        if self.major > 2 and rp:
            raise Refused(500, 'error while planning query: This feature is not implemented: retention policy in from clause')
        kinds, keys = {float: 'float', int: 'integer', str: 'string', bool: 'boolean'}, {}
        for found, _, fields, _ in self.buckets[name]:
            if measurement in (None, found):
                keys.setdefault(found, set()).update((field, kinds[type(v)]) for field, v in fields.items())
        return [{'name': found, 'columns': ['fieldKey', 'fieldType'], 'values': sorted(map(list, rows))} for found, rows in sorted(keys.items())]

    def points_of(self, text, asked):
        found = re.search(r'FROM "?(\w+)"?\."?(\w+)"?\.(?:"?(\w+)"?|/\.\*/)', text)
        if not found:
            raise Refused(400, "must specify a 'db' parameter, or provide the database in the InfluxQL query")
        name = self.bucket(found[1], found[2])
        if self.is_early_3 and asked.get('db', name) != name:
            raise Refused(400, f'provided a database in both the parameters ({asked["db"]}) and query string ({name}) that do not match')
        begin, end = (int(at[1]) if (at := re.search(rf'time {sign} (-?\d+)', text)) else None for sign in ('>=', '<'))
        points = [p for p in self.buckets.get(name, []) if found[3] in (None, p[0]) and (begin is None or p[3] >= begin) and (end is None or p[3] < end)]
        hours = len({p[3] // (3600 * 10**9) for p in points})
        if self.major > 2 and self.max_hours and hours > self.max_hours:
            raise Refused(500, f'error while planning query: External error: Query would scan {hours} Parquet files, exceeding the file limit.')
        condition = re.search(r'time < -?\d+ AND (\(.*\))', text)
        return [p for p in points if not condition or holds(condition[1], tuple(p[1].items()))]

    def select(self, text, asked, is_packed):
        series, selected = {}, re.findall(r'"((?:\\.|[^"\\])*)"::field', text)
        for measurement, tags, fields, at in sorted(self.points_of(text, asked), key=lambda p: p[3], reverse='time DESC' in text):
            fields = {key: value for key, value in fields.items() if not selected or key in selected}
            if fields:
                series.setdefault((measurement, tuple(sorted(tags.items())) if 'GROUP BY' in text else ()), []).append((at, fields))
        limit, parts = re.search(r'LIMIT (\d+)', text), []
        for (measurement, tags), rows in sorted(series.items()):
            if text.startswith('SELECT count(*)'):
                rows = [(0, collections.Counter(f'count_{name}' for _, fields in rows for name in fields))]
            parts += self.chunks(measurement, dict(tags), rows[:int(limit[1])] if limit else rows, asked, is_packed)
        return parts

    def chunks(self, measurement, tags, rows, asked, is_packed):
        columns = sorted({name for _, fields in rows for name in fields})
        values = [[at if asked.get('epoch') == 'ns' else self.time(at), *(self.number(fields.get(name), is_packed) for name in columns)]
                  for at, fields in rows]
        size = CHUNK if asked.get('chunked') == 'true' else len(values)
        return [{'name': measurement, **({'tags': tags} if tags else {}), 'columns': ['time', *columns], 'values': values[begin:begin + size],
                 **({'partial': True} if not self.is_early_3 and begin + size < len(values) else {})} for begin in range(0, len(values), size)]

    def number(self, value, is_packed):
        has_types = self.is_early_3 or (self.major == 2 and is_packed)
        return int(value) if not has_types and isinstance(value, float) and value.is_integer() else value

    def flux(self, asked, headers, body):
        """All fields of the bucket in annotated CSV. 3 has no Flux."""
        if self.major > 2:
            return 404, 'not found'
        if not asked.get('org') and not asked.get('orgID'):
            return 400, self.refusal('invalid', 'Please provide either orgID or org')
        found = re.search(r'from\(bucket: *"([^"]+)"', json.loads(body)['query'])
        points = self.buckets.get(found[1]) if found else None
        if points is None:
            return 404, self.refusal('not found', 'could not find bucket')
        text, kinds = '', {'float': 'double', 'integer': 'long', 'unsigned': 'unsignedLong', 'string': 'string', 'boolean': 'boolean'}
        for n, (measurement, tags, fields, at) in enumerate(points):
            for name, value in fields.items():
                kind = kinds[self.types.get((found[1], measurement, name), 'float')]
                text += (f'#datatype,string,long,dateTime:RFC3339,{kind},string,string{",string" * len(tags)}\r\n'
                         f'#group,false,false,false,false,true,true{",true" * len(tags)}\r\n#default,_result,,,,,{"," * len(tags)}\r\n'
                         f',result,table,_time,_value,_field,_measurement{"".join("," + tag for tag in tags)}\r\n'
                         f',,{n},{self.time(at)},{value},{name},{measurement}{"".join("," + tag for tag in tags.values())}\r\n\r\n')
        return 200, text
