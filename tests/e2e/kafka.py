"""A Kafka topic for tests. It is on librdkafka's mock cluster, which runs in a process of its own: this file as a program.

With KAP_KAFKA_BROKERS=HOST:PORT the tests that break no broker use a real one. It must create topics on demand, with num.partitions=4.
"""
import ctypes
import functools
import json
import os
import subprocess
import sys
import tempfile
import uuid

BROKERS = 3  # of the mock. Partition p is on broker p % 3 + 1, and the group's offsets are on broker 1.
PRODUCER, CONSUMER = 0, 1


class Partition(ctypes.Structure):  # the beginning of rd_kafka_topic_partition_t
    _fields_ = [('topic', ctypes.c_char_p), ('partition', ctypes.c_int32), ('offset', ctypes.c_int64)]


@functools.cache
def find_function(name, result):
    function = getattr(ctypes.CDLL('librdkafka.so.1'), f'rd_kafka_{name}')
    function.restype = result
    return function


def call(name, *args):
    return find_function(name, ctypes.c_int)(*args)


def create(name, *args):
    return ctypes.c_void_p(find_function(name, ctypes.c_void_p)(*args))


def open_client(settings, kind=PRODUCER):
    conf = create('conf_new')
    for key, value in {'log_level': 0, **settings}.items():
        assert call('conf_set', conf, key.encode(), str(value).encode(), None, ctypes.c_size_t(0)) == 0, key
    return create('new', kind, conf, None, ctypes.c_size_t(0))


class Topic:
    """The mock keeps 5 MiB of each partition."""

    def __init__(self, partitions=4, may_be_real=False, environment=None):
        self.name, self.mock = f'telegraf-{uuid.uuid4().hex[:8]}', None
        self.brokers = may_be_real and os.environ.get('KAP_KAFKA_BROKERS')
        if self.brokers:
            self.send(0, '# creates the topic')
            return
        self.mock = subprocess.Popen([sys.executable, '-B', __file__], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                     env=os.environ | (environment or {}), start_new_session=True)
        self.brokers = self.mock.stdout.readline().strip()
        self.command('topic_create', self.name, partitions, 1)
        self.command('coordinator_set', 'group', 'kapacitor', 1)
        for partition in range(partitions):
            self.command('partition_set_leader', self.name, partition, partition % BROKERS + 1)

    def close(self):
        if self.mock:
            self.mock.communicate()

    def command(self, *words):
        """Calls rd_kafka_mock_WORD(cluster, ..)."""
        print(json.dumps(words), file=self.mock.stdin, flush=True)
        assert self.mock.stdout.readline(), 'the mock has ended'

    def make_config(self, database='machine'):
        return (f'[[kafka]]\nenabled = true\nid = "main"\nbrokers = {json.dumps(self.brokers.split(","))}\n'
                f'[[kafka-input]]\nenabled = true\ncluster = "main"\ntopic = "{self.name}"\ndatabase = "{database}"\n')

    def run_kcat(self, *args, text=''):
        return subprocess.run(['kcat', '-q', '-b', self.brokers, '-t', self.name, *args], input=text, stdout=subprocess.PIPE,
                              encoding='utf-8', check=True, timeout=60).stdout

    def send(self, partition, *messages):
        self.run_kcat('-P', '-p', str(partition), '-D', '|', text='|'.join(messages))

    def fetch_committed(self, partition):
        """The offset of the servers' group, or None. kcat would change it."""
        client = open_client({'bootstrap.servers': self.brokers, 'group.id': 'kapacitor'}, CONSUMER)
        partitions = create('topic_partition_list_new', 1)
        listed = Partition.from_address(create('topic_partition_list_add', partitions, self.name.encode(), partition).value)
        offset = None if call('committed', client, partitions, 30000) else listed.offset
        call('topic_partition_list_destroy', partitions)
        call('destroy', client)
        return offset


class Producer:
    """Sends as Telegraf's outputs.kafka with routing_tag = "host" and idempotent_writes: a message for each line, with the time of
    its point, to the partition of the key's FNV-1a."""

    def __init__(self, topic):
        self.client = open_client({'bootstrap.servers': topic.brokers, 'partitioner': 'fnv1a', 'enable.idempotence': 'true', 'linger.ms': 100,
                                   'reconnect.backoff.max.ms': 1000, 'queue.buffering.max.messages': 2000000})
        self.topic = create('topic_new', self.client, topic.name.encode(), None)
        with tempfile.TemporaryDirectory() as folder:
            source = os.path.join(os.path.dirname(__file__), 'kafka_lines.c')
            subprocess.run(['cc', '-O2', '-shared', '-fPIC', '-o', f'{folder}/lines.so', source, '-lrdkafka'], check=True)
            self.library = ctypes.CDLL(f'{folder}/lines.so')

    def send_lines(self, host, lines, seconds):
        assert self.library.send_lines(self.client, self.topic, host, lines, ctypes.c_int64(int(seconds * 1000))) == 0

    def close(self):
        assert call('flush', self.client, 60000) == 0
        call('topic_destroy', self.topic)
        call('destroy', self.client)


def serve_mock():
    cluster = create('mock_cluster_new', open_client({}), BROKERS)
    print(ctypes.string_at(create('mock_cluster_bootstraps', cluster)).decode(), flush=True)
    for line in sys.stdin:
        name, *args = json.loads(line)
        print(call(f'mock_{name}', cluster, *(arg.encode() if isinstance(arg, str) else arg for arg in args)), flush=True)
    os._exit(0)


if __name__ == '__main__':
    serve_mock()
