"""An emergency of Pushover sounds until its own alert ends."""
import pathlib
import sys
import unittest
import urllib.parse

from cluster import Cluster, wait_equal, wait_for
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
CANCEL = '/1/receipts/cancel_by_tag/'


class Emergencies(unittest.TestCase):
    def setUp(self):
        self.messages, self.sounding, self.cancel_status = [], {}, 200
        pushover = Endpoint(self.receive)
        self.addCleanup(pushover.close)
        config = f'[pushover]\nenabled = true\ntoken = "app"\nuser-key = "ann"\nurl = "{pushover.url}1/messages.json"\n[alert]\nsingle-messages = 0\n'
        self.server, = self.enterContext(Cluster(BUILD, ('a',), config)).start().members

    def receive(self, request):
        """Keeps the tag of each emergency that sounds, by its message."""
        form = dict(urllib.parse.parse_qsl(request.body.decode()))
        if not request.path.startswith(CANCEL):
            if form['priority'] == '2':
                self.sounding[form['message']] = form.get('tags')
            self.messages.append(form['message'])
            return 200, b'{"status":1}'
        if self.cancel_status == 200 and form == {'token': 'app'}:
            self.sounding = {message: tag for message, tag in self.sounding.items() if request.path != f'{CANCEL}{tag}.json'}
        return self.cancel_status, b'{"status":1}'

    def define_rule(self, options, **settings):
        """All hosts share one event ID."""
        self.server.post('/alerts/topics/db/handlers', {'id': 'phone', 'kind': 'pushover', 'options': options, **settings})
        self.server.define('disk', """stream|from().groupBy('host')|alert().id('disk').message('{{ .Tags.host }} {{ .Level }}')
                                      .crit(lambda: "v" > 0).stateChangesOnly().topic('db')""")
        wait_for('the task runs', self.server.running)

    def change(self, host, level):
        self.server.write(f'disk,host={host} v={int(level != "OK")}')
        wait_for('the message', lambda: f'{host} {level}' in self.messages)

    def test_a_recovery_stops_only_the_emergency_of_its_own_host(self):
        self.define_rule({'emergency': True}, deliver='all')
        self.change('db1', 'CRITICAL')
        self.change('db2', 'CRITICAL')
        self.change('db1', 'OK')
        self.assertEqual(list(self.sounding), ['db2 CRITICAL'])
        self.change('db2', 'OK')
        self.assertEqual(self.sounding, {})

    def test_a_recovery_stops_an_emergency_whose_priority_is_a_template(self):
        self.define_rule({'priority': '{{ if eq .Level "OK" }}0{{ else }}2{{ end }}'})
        self.change('db1', 'CRITICAL')
        self.assertEqual(list(self.sounding), ['db1 CRITICAL'])
        self.change('db1', 'OK')
        self.assertEqual(self.sounding, {})

    def test_a_failed_cancellation_holds_up_no_message(self):
        self.cancel_status = 503
        self.define_rule({'emergency': True})
        self.change('db1', 'CRITICAL')
        self.change('db1', 'OK')
        self.change('db2', 'CRITICAL')
        wait_equal('the messages', lambda: self.messages, ['db1 CRITICAL', 'db1 OK', 'db2 CRITICAL'])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
