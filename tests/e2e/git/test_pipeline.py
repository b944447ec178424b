"""The commands of the example site's pipeline work with its two tokens, and stop a change that loses a page."""
import os
import shutil
import subprocess
import unittest

import yaml
from cluster import ROOT, requires, soak_only, wait_for
from git_site import BUILD, GitSite

EXAMPLE = ROOT / 'docs/examples/site'


class Pipeline(GitSite):
    def run_job(self, name):
        """Runs the steps up to the first that fails. Returns its command or None, and the job's summary."""
        job = yaml.safe_load((self.site / '.github/workflows/kapacitor.yml').read_text())['jobs'][name]
        summary = self.make_folder() / 'summary'
        summary.touch()
        environment = os.environ | {'PATH': f'{BUILD}/cmd:{os.environ["PATH"]}', 'KAPACITOR_URL': self.server.url, 'GITHUB_SHA': 'f00d',
                                    'KAPACITOR_TOKEN': self.tokens[job['env']['KAPACITOR_TOKEN']], 'GITHUB_STEP_SUMMARY': str(summary)}
        failed = next((step['run'] for step in job['steps'] if 'run' in step and subprocess.run(
            ['bash', '-e', '-c', step['run']], cwd=self.site, env=environment, capture_output=True, timeout=120, check=False).returncode), None)
        return failed, summary.read_text()

    def test_a_pull_request_shows_its_effect(self):
        self.start(f'[ntfy]\nenabled = true\nurl = "{self.mock.url}"\n')
        self.tokens = {f'${{{{ secrets.{name} }}}}': self.server.post('/tokens', {'name': name, 'permissions': [permission]})['token']
                       for name, permission in (('REVIEW_TOKEN', 'read_api'), ('CI_TOKEN', 'api'))}
        shutil.copytree(EXAMPLE, self.site, dirs_exist_ok=True, copy_function=shutil.copyfile)
        self.assertEqual(self.run_job('apply'), (None, ''))
        failed, summary = self.run_job('plan')
        self.assertIsNone(failed)
        self.assertIn('### 0 to be added, 0 to be changed, 0 to be removed', summary)
        self.post_alert('Down', topic='ops', team='db')
        wait_for('the page', lambda: self.list_paths('Down'))

        self.write({'handlers/db.yaml': (EXAMPLE / 'handlers/db.yaml').read_text().replace('team=db level', 'team=dba level')})
        self.assertIn('kapacitor test .', self.run_job('plan')[0])
        for test in list(self.site.rglob('*.test.yaml')):  # A site needs no tests.
            test.unlink()
        failed, summary = self.run_job('plan')
        self.assertIn('apply -plan', failed)
        self.assertIn('1 alert would no longer page', summary)
        self.assertIn('apply -prune', self.run_job('apply')[0])


@requires('actionlint')
@soak_only
class Syntax(GitSite):
    def run_actionlint(self, path):
        done = subprocess.run([ROOT / 'build/conda/bin/actionlint', '-no-color', path], capture_output=True, text=True, timeout=120, check=False)
        return done.returncode, done.stdout + done.stderr

    def test_actionlint_accepts_the_pipeline_and_finds_a_planted_mistake(self):
        pipeline = EXAMPLE / '.github/workflows/kapacitor.yml'
        self.assertEqual(self.run_actionlint(pipeline), (0, ''))
        self.write({'misspelt.yml': pipeline.read_text().replace('github.event_name', 'github.event_nam')})
        code, report = self.run_actionlint(self.site / 'misspelt.yml')
        self.assertEqual(code, 1)
        self.assertIn('"event_nam" is not defined', report)


if __name__ == '__main__':
    unittest.main()
