"""The figures of `alert report -by`: they agree with what the receivers got, on all members, after a restore, and in the console."""
import collections
import csv
import datetime
import io
import shutil
import statistics
import subprocess
import unittest
import urllib.request

import test_console_oncall
import test_review
from cluster import Member, wait_delivered, wait_equal, wait_for, wait_one_view
from test_review import BUILD, days_ago

TABLES = 'total', 'teams', 'rules', 'people', 'weeks'
FORMULA = '=1+"1"'


def get_figures(member, query):
    report = member.get(f'/alerts/report/figures?{query}')
    return {table: report[table] for table in TABLES}


def select(rows, *keys):
    return {row['name']: tuple(row[key] for key in keys) for row in rows}


class Figures(test_review.History):
    def acknowledge(self, host, by):
        self.server.post('/alerts/take', {'alerts': [{'topic': 'disk', 'id': host}], 'by': by})

    def test_a_year_by_team_rule_person_and_week(self):
        self.start(at=days_ago(390, 3))
        self.write('disk,host=db-1,team=db v=95', 'disk,host=db-2,team=db v=95', 'disk,host=db-3,team=db v=95', 'cpu,host=db-1,team=web v=85')
        for minutes, host in (10, 'db-1'), (20, 'db-2'), (120, 'db-3'):
            self.run_at(days_ago(390, 3) + datetime.timedelta(minutes=minutes))
            wait_for('the alert is acknowledged', lambda: self.acknowledge(host, 'ann') or True)
        self.server.post('/alerts/release', {'alerts': [{'topic': 'disk', 'id': 'db-1'}], 'by': 'ann'})
        self.acknowledge('db-1', 'ben')
        wait_delivered([self.server])  # The release may have caused a page, which has to be sent while it is night.
        self.run_at(days_ago(390, 13))
        for line in 'disk,host=db-1,team=db v=1', 'disk,host=db-2,team=db v=1':
            self.write(line)
        self.run_at(None)
        self.write('cpu,host=web-1,team=web v=95')

        pages = collections.Counter(d.event['data']['series'][0]['tags']['team'] for d in self.sink.all() if d.event['level'] != 'OK')
        wait_equal('the teams', lambda: select(get_figures(self.server, 'last=399d')['teams'], 'alerts', 'pages'),
                   {'db': (3, pages['db']), 'web': (2, pages['web'])})
        figures = get_figures(self.server, 'last=399d')
        self.assertEqual(select(figures['teams'], 'at-night')['db'], (pages['db'],))
        self.assertEqual(select(get_figures(self.server, 'last=399d&zone=Asia/Tokyo')['teams'], 'at-night')['db'], (0,))
        self.assertEqual(select(figures['rules'], 'alerts', 'pages', 'task'), {'disk': (3, pages['db'], 'disk'), 'cpu': (2, pages['web'], 'cpu')})
        self.assertEqual(select(figures['people'], 'alerts', 'pages'), {'ann': (3, pages['db']), 'ben': (2, pages['web'])})
        for row in figures['total'], figures['teams'][0], figures['rules'][0], figures['people'][0]:
            self.assertEqual((row['to-acknowledge']['count'], row['to-resolve']['count']), (3, 2))
            self.assertAlmostEqual(row['to-acknowledge']['median-seconds'], 20 * 60, delta=120)
            self.assertAlmostEqual(row['to-acknowledge']['p90-seconds'], statistics.quantiles([600, 1200, 7200], n=10, method='inclusive')[8], delta=120)
            self.assertAlmostEqual(row['to-resolve']['median-seconds'], 10 * 3600, delta=120)
        monday = days_ago(390) - datetime.timedelta(days=days_ago(390).weekday())
        self.assertEqual(select(figures['weeks'], 'alerts')[f'{monday:%F}'], (4,))
        self.assertEqual(select(get_figures(self.server, 'last=399d&filter=level%3Dwarning')['rules'], 'alerts'), {'cpu': (1,)})
        self.assertEqual(get_figures(self.server, 'last=300d')['total']['alerts'], 1)
        self.assertRegex(self.server.client('kapacitor', 'alert', 'report', '-by', 'person', '-last', '399d')[1],
                         r'(?s)\nann +3 .* (19|20|21)m\d+s / 1h\d+m +(9|10)h\d+m / .*\ndisk +3 +\d+ +kapacitor backtest disk')

    def test_hours_on_call_follow_overrides_and_daylight_saving_and_count_once(self):
        self.start(at=days_ago(104))
        self.server.post('/oncall/schedules', {'id': 'dns', 'rotations': [{'people': 'ann', 'hours': 'mon-fri 09:00-17:00'}]})
        self.server.post('/oncall/overrides', {'schedule': 'db', 'person': 'ben', 'from': f'{days_ago(103, 18):%FT%TZ}', 'to': f'{days_ago(102):%FT%TZ}'})
        self.run_at(None)
        # Storing an override deletes the old ones.
        self.server.post('/oncall/overrides', {'schedule': 'db', 'person': 'ben', 'from': f'{days_ago(-1):%FT%TZ}', 'to': f'{days_ago(-2):%FT%TZ}'})

        def get_hours(query):
            figures = get_figures(self.server, query)
            return [{row['name']: row['on-call-seconds'] / 3600 for row in figures[table]} for table in ('teams', 'people', 'weeks')]
        self.assertEqual(get_hours(f'from={days_ago(108):%FT%TZ}&to={days_ago(101):%FT%TZ}')[:2], [{'db': 168, 'web': 168, 'dns': 40}, {'ann': 162, 'ben': 168}])
        self.assertEqual(get_hours('from=2023-10-22T22:00:00Z&to=2023-10-30T23:00:00Z&zone=Europe/Berlin')[2], {'2023-10-23': 2 * 169, '2023-10-30': 2 * 24})

    def test_an_escalation_counts_for_the_person_who_did_not_answer(self):
        self.start()
        self.server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': 'ann'}], 'repeat': 'never',
                                               'steps': [{'notify': 'on-call'}, {'notify': 'ben', 'after': '10m'}]})
        self.server.post('/oncall/schedules', {'id': 'web', 'rotations': [{'people': 'ben'}], 'repeat': 'never', 'steps': [{'notify': ['ann', 'ben']}]})
        self.write('disk,host=db-1,team=db v=95', 'disk,host=web-1,team=web v=95')
        wait_for('both people of one step are paged', lambda: len(self.sink.all()) == 3)
        self.run_at(datetime.datetime.now(datetime.UTC) + datetime.timedelta(minutes=30))
        wait_for('the second step', lambda: len(self.sink.all()) == 4, 60)
        wait_delivered([self.server])
        self.acknowledge('db-1', 'ben')
        wait_equal('the teams', lambda: select(get_figures(self.server, '')['teams'], 'pages', 'escalations'), {'db': (2, 1), 'web': (2, 0)})
        figures = get_figures(self.server, '')
        self.assertEqual(select(figures['people'], 'alerts', 'escalations'), {'ann': (2, 1), 'ben': (2, 0)})
        self.assertGreater(figures['total']['to-acknowledge']['median-seconds'], 1500)
        self.assertLess(figures['people'][1]['to-acknowledge']['median-seconds'], 300)

    def test_names_stay_text_in_a_spreadsheet(self):
        self.start()
        names = {FORMULA: f"'{FORMULA}", '+1': "'+1", '@x': "'@x", '007': "'007", '＝1': "'＝1", 'a,"b";\r\n=c': 'a,"b";\r\n=c', 'Überlauf': 'Überlauf'}
        self.server.request('POST', '/api/v2/alerts', [{'labels': {'alertname': name, 'team': name}} for name in names])
        wait_equal('the alerts', lambda: get_figures(self.server, '')['total']['alerts'], len(names))
        with urllib.request.urlopen(f'{self.server.url}/kapacitor/v1/alerts/report/figures?csv=rule', timeout=30) as response:
            self.assertEqual(response.headers['Content-Type'], 'text/csv; charset=utf-8')
            text = response.read().decode()
        self.assertEqual(text[0], '\ufeff')
        rows = list(csv.DictReader(io.StringIO(text[1:], newline='')))
        self.assertEqual({row['rule']: (row['alerts'], row['median seconds to resolve']) for row in rows}, {cell: ('1', '') for cell in names.values()})
        self.assertIn('\n"db",0,0,0,0,,,,,,,12.00', self.server.client('kapacitor', 'alert', 'report', '-csv')[1])
        self.assertIn('-by must be', self.server.client('kapacitor', 'alert', 'report', '-by', 'host', check=False)[1])
        for query in 'csv=host', 'last=1001d', 'zone=Mars/Olympus', 'filter=host=~(':
            self.assertEqual(self.server.request('GET', f'/kapacitor/v1/alerts/report/figures?{query}')[0], 400, query)
        for query in 'last=1000d', 'to=1700-01-01T00:00:00Z', 'last=0s':
            self.assertTrue(get_figures(self.server, query)['weeks'], query)

    def test_all_members_a_new_one_and_a_restored_server_have_the_same_figures(self):
        self.start(('serverA', 'serverB', 'serverC'))
        members = self.cluster.members
        self.write('disk,host=db-1,team=db v=95', 'cpu,host=db-1,team=web v=95')
        self.acknowledge('db-1', 'ann')
        self.server.post('/alerts/release', {'alerts': [{'topic': 'disk', 'id': 'db-1'}], 'by': 'ann'})
        self.write('disk,host=db-1,team=db v=1')
        leader = next(member for member in members if member.stats('kapacitor_alerts')['leads'])
        leader.stop()
        self.write('disk,host=db-2,team=db v=95', 'disk,host=db-2,team=db v=1')
        leader.start()
        new = Member(BUILD, self.cluster.folder, 'serverD')
        members.append(new.start())
        self.server.client('kapacitor-ctl', 'member', 'add', new.rpc_address)
        wait_one_view(members)

        query = f'from={days_ago(1):%FT%TZ}&to={datetime.datetime.now(datetime.UTC):%FT%T.%fZ}'
        pages = sum(d.event['level'] != 'OK' for d in self.sink.all())
        wait_equal('the pages of both leaders', lambda: get_figures(self.server, query)['total']['pages'], pages, 60)
        wait_equal('the acknowledgement', lambda: get_figures(self.server, query)['total'].get('to-acknowledge', {}).get('count'), 1, 60)
        wait_equal('the ends', lambda: get_figures(self.server, query)['total'].get('to-resolve', {}).get('count'), 2, 60)
        figures = get_figures(self.server, query)
        for member in members:
            wait_equal(member.hostname, lambda: get_figures(member, query), figures, 60)

        backup = self.cluster.folder / 'backup.db'
        new.client('kapacitor', 'server', 'backup', backup)
        for member in members:
            member.stop()
        shutil.rmtree(members[1].folder / 'data/history')
        for member in members[:2]:  # One of them has the history already.
            subprocess.run([BUILD / 'cmd/kapacitord', 'restore', '-config', member.config, backup], capture_output=True, timeout=60, check=True)
            member.start()
            wait_equal('the restored figures', lambda: get_figures(member, query), figures, 60)
            member.stop()


class InConsole(test_console_oncall.Screen, test_review.History):
    def read_table(self, title):
        return self.b.eval(f'[...document.querySelectorAll("section[aria-label=\'{title}\'] tbody tr")].map((row) => [...row.cells].map((c) => c.innerText))')

    def test_the_weeks_the_tables_and_the_link_to_a_backtest(self):
        self.write_three_weeks()
        self.open('/timeline')
        self.click('Figures')
        self.b.sees('5 alerts, 5 pages', 'Noisiest rules')
        self.assertEqual([row[:3] + row[-1:] for row in self.read_table('People')], [['ann', '3', '3', '720'], ['ben', '2', '2', '720']])
        self.assertEqual(sum(int(count or 0) for count in self.b.eval('[...document.querySelectorAll(".page-count")].map((e) => e.textContent)')), 5)
        self.shown('figures')
        with urllib.request.urlopen(self.b.eval('document.querySelector("[aria-label=\'Teams as CSV\']").href'), timeout=30) as response:
            self.assertIn('\n"db",3,3,', response.read().decode())
        self.click('365d')
        self.b.until('document.querySelectorAll(".page-days li").length > 52', 20)
        self.click('Backtest')
        self.b.until('location.pathname === "/rules/disk/edit"', 20)

    def test_a_reader_sees_and_exports_the_figures_at_a_member_that_has_sent_nothing(self):
        self.start(('serverA', 'serverB', 'serverC'), config='[auth]\nbcrypt-cost = 4\n')
        self.write('disk,host=db-1,team=db v=95', 'disk,host=db-1,team=db v=1')
        self.server = next(member for member in self.cluster.members if not member.stats('kapacitor_alerts')['leads'])
        wait_equal('the copies have arrived', lambda: select(get_figures(self.server, '')['people'], 'pages').get('ann'), (1,), 60)
        self.server.post('/users', {'name': 'root', 'password': 'a-secret', 'type': 'admin'})
        self.cluster.log_in('root:a-secret')
        self.server.post('/users', {'name': 'eva', 'password': 'a-secret', 'type': 'normal', 'permissions': ['read_api']})
        self.open('/timeline?view=figures', '1 alert, 1 page', user='eva')
        self.assertEqual(self.read_table('Teams')[0][:3], ['db', '1', '1'])
        self.assertIn('\n"ann",1,1,', self.b.eval('fetch(document.querySelector("[aria-label=\'People as CSV\']").href).then((r) => r.text())'))


if __name__ == '__main__':
    unittest.main()
