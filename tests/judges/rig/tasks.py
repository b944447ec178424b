"""The configuration, tasks and handler of the members."""
from members import Member

CONFIG = '''[[influxdb]]
  enabled = true
  default = true
  name = "main"
  urls = ["http://hub:8086"]
[logging]
  level = "INFO"
[http]
  log-enabled = false
'''
TASK = '''dbrp "telegraf"."autogen"
stream
    |from().measurement('cpu').groupBy('host')
    |alert()
        .id('{{ index .Tags "host" }}').message('{{ index .Fields "seq" }} {{ .Level }}')
        .crit(lambda: "v" > 0.5).stateChangesOnly()
'''
WINDOWS = '''dbrp "telegraf"."autogen"
stream
    |from().measurement('cpu').groupBy('host')
    |window().period(20s).every(5s).align()
    |count('v').as('n')
    |log().prefix('window')
    |alert()
        .id('{{ index .Tags "host" }}').message('{{ index .Fields "n" }}')
        .crit(lambda: "n" < 18 OR "n" > 22)       // each ID has a point a second
'''
HANDLERS = ('topic', 'inline')      # each alert is posted twice: by a handler of a topic, and by one in the script
HANDLER = '''topic: cpu
id: pager
kind: post
options:
'''


def define(member: Member, url: str, windows: bool) -> None:
    scripts = {'topic': f"{TASK}        .topic('cpu')\n", 'inline': f"{TASK}        .post('{url}/inline')\n"}
    if windows:
        scripts['windows'] = f"{WINDOWS}        .post('{url}:81/windows')\n"
    (member.folder / 'handler.yaml').write_text(HANDLER + f'  url: {url}/topic\n')
    member.must('kapacitor', 'define-topic-handler', str(member.folder / 'handler.yaml'))
    for task, script in scripts.items():
        (member.folder / f'{task}.tick').write_text(script)
        member.must('kapacitor', 'define', task, '-tick', str(member.folder / f'{task}.tick'))
        member.must('kapacitor', 'enable', task)
