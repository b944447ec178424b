#!/usr/bin/env python3
"""The console's screens for shifts, a responder's own contacts, conflicting edits and the review of past weeks.

usage: test_console_oncall.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
       SHOTS=FOLDER keeps a picture of each screen there
"""
import pathlib
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from test_console import BUILD, chromium  # noqa: E402
import test_first_rule  # noqa: E402
import test_lost_edits  # noqa: E402
import test_review  # noqa: E402
import test_shifts  # noqa: E402
from test_shifts import ANN, BEN, NEW, in_days, make_phone  # noqa: E402


class Screen:
    """The browser's actions of test_first_rule.Page, for tests that start their own server."""
    tests_per_part = 6
    Page = test_first_rule.Page
    click, fill, choose, shown, tearDown = Page.click, Page.fill, Page.choose, Page.shown, Page.tearDown

    def open(self, path, *texts, user=None):
        self.b, self.clicks = chromium(), 0
        self.b.screen(1440, 900, False)
        self.b.open(self.server.url + path)
        if user:
            self.b.until('document.activeElement.matches("input[autocomplete=username]")', 15)
            self.b.type(user)
            self.b.press('Tab')
            self.b.type('a-secret\n')
        self.b.sees(*texts)

    def set_input(self, name, value):
        self.b.eval(f'''{{ const input = document.querySelector("[name={name}]"); input.value = "{value}"
                           for (const kind of ["input", "change"]) input.dispatchEvent(new Event(kind, {{ bubbles: true }})) }}''')

    def wait_for_next_press(self):
        time.sleep(1.1)  # The console ignores a second press within a second.


class Shifts(Screen, test_shifts.Team):
    def click_shift(self, person):
        self.click(f'.weeks li[title^="{person}:"] button')
        self.b.until('document.querySelector("dialog[open] [name=tell]")', 10)

    def test_a_click_swaps_a_shift_and_tells_both_people(self):
        self.start(has_users=True, build=BUILD)
        self.define_team(ann=[make_phone(ANN)], ben=[make_phone(BEN)], eva=[make_phone(NEW)])
        before = self.list_shifts()
        self.open('/oncall', 'ann is on call', 'Click a shift', user='ann')
        self.shown('shifts')
        self.click_shift('eva')
        self.click('Two people swap')
        self.b.sees('Shift of eva', 'In return, eva takes the shift of', 'Tell eva and ann')
        self.assertRegex(self.b.eval('document.querySelector("[name=other]").selectedOptions[0].text'), r'^ann: (?!now)')
        self.choose('other', self.b.eval('[...document.querySelector("[name=other]").options].find((o) => o.text.startsWith("ann: now")).value'))
        self.shown('swap')
        self.click('Swap the shifts')
        self.b.sees('eva and ann have swapped. Told ann and eva.', 'eva is on call')
        self.assertEqual(self.list_shifts(), [(['eva'], in_days(5)), (['ben'], in_days(12)), (['ann'], in_days(19))])
        self.assertEqual(self.list_sent(), [('Message', ANN), ('Message', NEW)])
        self.wait_for_next_press()
        self.click('Undo')
        self.b.sees('The change is undone. Told ann and eva.')
        self.assertEqual(self.list_shifts(), before)

    def test_a_click_covers_a_part_of_a_shift_in_the_zone_of_the_schedule(self):
        self.start(build=BUILD)
        self.define_team()
        self.call('POST', '/oncall/schedules', {'id': 'db', 'zone': 'Asia/Tokyo', 'rotations': [test_shifts.ROTATION]})
        self.open('/oncall', 'ann is on call')
        self.click_shift('ben')
        self.assertEqual(self.b.eval('["start", "end"].map((name) => document.querySelector(`[name=${name}]`).value)'), [in_days(5)[:16], in_days(12)[:16]])
        self.choose('substitute', 'eva')
        self.set_input('end', in_days(6)[:11] + '09:00')
        self.click('[name=away]')
        self.shown('cover')
        self.click('[name=tell]')
        self.click('Cover the shift')
        self.b.sees('eva takes over.', 'while ben is away')
        override, = self.call('GET', '/oncall')['schedules'][0]['overrides']
        self.assertEqual((override['person'], override['from'], override['to'], self.sink.all()), ('eva', in_days(4)[:11] + '15:00:00Z', in_days(6), []))
        self.wait_for_next_press()
        self.click('Earlier')
        self.b.sees('Past shifts')
        self.assertEqual(self.b.eval('document.querySelectorAll(".weeks button").length'), 0)

    def test_a_responder_changes_and_tests_her_own_phone(self):
        self.start(has_users=True, build=BUILD)
        self.define_team(ann=[make_phone(ANN), {'kind': 'post', 'options': {'url': self.sink.url}}], ben=[make_phone(BEN)])
        self.call('PATCH', '/definitions/files', {'people': {'ann': '<img src=x onerror=alert(1)>.yaml'}})
        self.open('/oncall', ANN, 'Test my contacts', user='ann')
        self.assertNotIn(BEN, self.b.text())
        self.assertEqual(self.b.eval('[...document.querySelectorAll("[aria-label=People] button")].map((b) => b.innerText)'),
                         ['SMS', 'Test my contacts', 'New contact…', 'Absence of ann…', 'Absence of ben…', 'Absence of eva…'])
        self.click('SMS')
        self.b.sees('This person comes from the file <img src=x onerror=alert(1)>.yaml')
        self.fill('recipient', '555 0133\n')
        self.b.sees('write the phone number with its country code')
        self.shown('own-contact')
        self.wait_for_next_press()
        self.fill('recipient', '+1 202 555 0133\n')
        self.b.sees('Your contact is saved', '+1 202 555 0133')
        self.wait_for_next_press()
        self.click('Test my contacts')
        self.b.sees('SMS: accepted the test message', 'needs the permission api')
        self.assertEqual((self.list_sent(), self.sink.all()), ([('Message', NEW)], []))
        self.shown('own-contacts')


class Conflicts(Screen, test_shifts.Team):
    def setUp(self):
        self.start(build=BUILD)
        files = test_lost_edits.FILES | {'handlers/hook.yaml': f'{{topic: ops, id: hook, kind: post, options: {{url: "{self.sink.url}"}}}}'}
        self.server.client('kapacitor', 'apply', test_lost_edits.write_files(self.server.folder / 'site', files))

    def test_an_old_form_of_a_schedule_saves_nothing(self):
        self.open('/oncall', 'ann is on call')
        self.click('Change the schedule')
        self.b.sees('This schedule comes from the file schedules/db.yaml')
        self.choose('repeat', 'never')
        newer = {'id': 'db', 'rotations': [{'people': ['ann'], 'hours': 'fri 18:00 - mon 08:00'}]}
        self.call('POST', '/oncall/schedules', newer)
        self.click('Save')
        self.b.sees('Somebody else has changed db meanwhile, so nothing is saved')
        self.shown('conflict')
        self.assertEqual(self.call('GET', '/oncall/schedules/db'), newer)
        self.wait_for_next_press()
        self.click('Cancel')
        self.click('Change the schedule')
        self.choose('repeat', 'never')
        self.click('Save')
        self.b.sees('db is saved', 'and at later times')
        self.assertEqual(self.call('GET', '/oncall/schedules/db'), newer | {'repeat': 'never'})
        self.assertEqual(self.b.text().count('nobody is on call from'), 1)
        self.wait_for_next_press()
        self.click('[aria-label^="Change ann/smtp"]')
        self.b.sees('This person comes from the file people/ann.yaml')

    def test_a_form_of_a_handler_conflicts_with_others_but_not_with_itself(self):
        path = '/alerts/topics/ops/handlers/hook'
        self.sink.status = 400
        self.open('/deliveries?topic=ops&handler=hook', 'This handler comes from the file handlers/hook.yaml')
        for repeat in '1h', '2h':
            self.fill('repeat', repeat)
            self.click('Save and send')
            self.b.sees('did not accept the test message')
            self.wait_for_next_press()
        self.assertEqual(self.call('GET', path)['repeat'], 7200 * 10**9)
        newer = self.call('PATCH', path, [{'op': 'add', 'path': '/options/url', 'value': f'{self.sink.url}/newer'}])
        self.click('Save')
        self.b.sees('Somebody else has changed ops/hook meanwhile')
        self.assertEqual(self.call('GET', path), newer)


class Timeline(Screen, test_review.History):
    def read_rows(self):
        return self.b.eval('[...document.querySelectorAll("[aria-label=\'Pages by person\'] tbody tr")].map((row) => [...row.cells].map((c) => c.innerText))')

    def test_a_past_range_with_a_filter_and_its_pages(self):
        self.write_three_weeks()
        chromium().devtools('Emulation.setTimezoneOverride', {'timezoneId': 'UTC'})
        self.addCleanup(chromium().devtools, 'Emulation.setTimezoneOverride', {'timezoneId': ''})
        self.open('/timeline', '1 open incident, none ended')
        self.click('30d')
        self.b.sees('4 incidents ended', 'The history begins at')
        self.assertEqual(self.read_rows(), [['ann', '3', '2'], ['ben', '2', '1']])
        self.assertEqual(self.b.eval('[...document.querySelectorAll(".page-days li")].map((day) => day.title.split(": ")[1]).filter((text) => text[0] != "0")'),
                         ['2 pages, 2 at night', '2 pages, 0 at night', '1 page, 1 at night'])
        self.shown('review')
        self.click('[aria-label=Filter]')
        self.b.type('team=db')
        self.b.sees('Nothing is open, 3 incidents ended')
        self.set_input('from', f'{test_review.days_ago(14):%FT%R}')
        self.set_input('to', f'{test_review.days_ago(7):%FT%R}')
        self.b.sees('Nothing is open, 1 incident ended', 'db-1: cpu', 'In this range')
        self.b.open(self.b.eval('location.href'))
        self.b.sees('Nothing is open, 1 incident ended', '14:00')
        self.assertEqual(self.read_rows(), [['ann', '1', '0']])
        self.shown('review-of-a-week')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
