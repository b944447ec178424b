"""The scripts that the forms of "New rule" propose for Telegraf's measurements."""
import json
import subprocess

from cluster import ROOT, wait_for
from telegraf import Host


def proposed_scripts(member, time_s):
    """By the ID of the form. The member must have no other data yet."""
    member.write(''.join(h.collect(time_s) + h.syslog(time_s, 'info') for h in (Host('a'), Host('b'))), db='telegraf')
    schema = wait_for('the data are known', lambda: (s := member.get('/input/schema'))['databases'] and s)
    subprocess.run(['node', ROOT / 'web/build.mjs', '--install'], check=True)
    return json.loads(subprocess.run(['node', ROOT / 'tests/e2e/proposals.mjs'], input=json.dumps(schema), text=True,
                                     stdout=subprocess.PIPE, check=True, timeout=60).stdout)
