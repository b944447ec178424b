#!/usr/bin/env python3
"""Testing a phone from the console, and escalating an acknowledged alert.

usage: test_console_phone.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from test_console import chromium  # noqa: E402
from test_phone import ANN, BEN, WithTwilio, make_contact  # noqa: E402


class Phone(WithTwilio):
    def open_and_click(self, path, label):
        browser = chromium()
        browser.open(self.server.url + path)
        browser.click(f'button:enabled::-p-text({label})')
        return browser

    def test_the_test_of_a_contact_shows_the_key_press(self):
        self.start(ann=[make_contact(ANN)])
        browser = self.open_and_click('/oncall', 'Test ann')
        browser.sees('Answer the call, and press 1')
        self.expect('Call', ANN, '.').press('1')
        browser.sees('1 was pressed', seconds=20)

    def test_an_acknowledged_alert_is_escalated(self):
        self.start(ann=[make_contact(ANN)], ben=[make_contact(BEN)])
        self.write(97, 'db-1')
        self.expect('Call', ANN, 'db-1').press('1')
        browser = self.open_and_click('/alerts/disk/db-1', 'Escalate now')
        browser.sees('acknowledged by ann', 'Your name')
        browser.type('ann\n')
        self.expect('Call', BEN, 'db-1')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
