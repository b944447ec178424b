#!/usr/bin/env python3
"""A holiday, a removal and a new login in the console, on three members with logins."""
import pathlib
import sys
import unittest

sys.path[:0] = [str(folder) for folder in pathlib.Path(__file__).resolve().parents[:2]]
from cluster import wait_equal, wait_for  # noqa: E402
from test_console import chromium  # noqa: E402
import test_console_oncall  # noqa: E402
import test_people  # noqa: E402
from test_people import API, PASSWORD, in_days, make_login  # noqa: E402


class People(test_console_oncall.Screen, test_people.Team):
    def start_and_sign_in(self, user, names=('a', 'b', 'c')):
        """The browser uses the last member, and the definitions are made on the first."""
        self.start(names, has_logins=True)
        self.first, self.server = self.server, self.cluster.members[-1]
        wait_for('the schedule has arrived', lambda: self.server.request('GET', f'{API}/oncall/schedules/db')[0] == 200)
        chromium().devtools('Emulation.setTimezoneOverride', {'timezoneId': 'UTC'})
        self.addCleanup(chromium().devtools, 'Emulation.setTimezoneOverride', {'timezoneId': ''})
        self.open('/oncall', 'ann is on call', user=user)

    def press(self, target):
        self.wait_for_next_press()
        self.click(target)

    def test_a_holiday_is_entered_and_covered_and_outlasts_its_cover(self):
        self.start_and_sign_in('ben')
        self.click('Absence of ben')
        self.b.sees('No schedule pages ben meanwhile')
        self.set_input('end', in_days(9)[:16])
        self.shown('absence')
        self.click('Save')
        self.b.sees('These shifts are open', 'Cover 1 shift')
        self.choose('substitute', 'eva')
        self.shown('open-shifts')
        self.press('Cover 1 shift')
        self.b.sees('eva takes over. Told eva and ben.', 'Away from', 'Everybody: ann and eva')
        rest = [(['ben'], in_days(12)), (['eva'], in_days(19))]
        wait_equal('the cover has only that shift', lambda: self.list_shifts(member=self.first), [(['ann'], in_days(5)), (['eva'], in_days(9)), *rest])
        self.press('End eva’s turn')
        self.press('End the cover')
        self.b.sees('The cover has ended. Told eva and ben.', 'ben is away, and nobody covers the shift')
        wait_equal('the holiday stays', lambda: self.list_shifts(member=self.first), [(['ann'], in_days(5)), ([], in_days(9)), *rest])
        self.assertEqual(self.list_told('no longer valid'), ['ben', 'eva'])
        self.shown('holiday')
        self.press('End the absence')
        self.press('End the absence')
        self.b.sees('The absence of ben is deleted', 'Who is next: ben')

    def test_a_person_is_removed_with_a_successor(self):
        self.start_and_sign_in('root')
        token = test_people.Removals.prepare_duties_of_ann(self)
        self.click('Delete ann')
        self.b.sees('Schedules, in which the successor takes over', 'backup', 'taken', 'personal', 'Logins, which end', 'laptop', 'telegraf')
        self.assertTrue(self.b.eval('document.querySelector("dialog .primary").disabled'))
        self.choose('successor', 'eva')
        self.shown('removal')
        self.press('Delete ann')
        self.b.sees('ann is deleted. eva takes over.', 'eva is on call', 'Also gets the pages for ann')
        for member in self.cluster.members:
            wait_equal('her access has ended', lambda m=member: [m.request('GET', f'{API}/tasks', None, login)[0] for login in (token, make_login('ann'))], [401, 401])
        for message in 'taken', 'personal':
            wait_for('the successor is paged', lambda m=message: 'eva' in self.list_told(m), 45)

    def test_a_failed_dialog_leaves_no_login_and_an_existing_person_gets_one(self):
        self.start_and_sign_in('root', ('a',))
        self.server.post('/oncall/people', {'id': 'kim', 'contacts': [{'kind': 'post', 'options': {'url': self.endpoint.url}}] * 16})
        self.click('New person')
        self.click('[name=login]')
        for name, text in {'id': 'kim', 'to': 'kim@example.org', 'from': 'k@example.org', 'login-password': 'the first one'}.items():
            self.click(f'[open] [name={name}]')
            self.b.type(text)
        self.click('Save')
        self.b.sees('1 to 16 contacts')
        self.assertEqual([user['name'] for user in self.server.get('/users')['users']], ['ann', 'ben', 'root'])
        self.press('Cancel')
        self.press('Login for eva')
        self.fill('login-password', PASSWORD)
        self.shown('new-login')
        self.press('Save')
        self.b.sees('eva can sign in')
        self.assertEqual(self.call('eva', 'GET', '/me/contacts')['person'], 'eva')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
