"""A year of docs/examples/site, in which hosts and rules change. Each real problem pages once, and nothing else does."""
import argparse
import os
import random
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from members import Broken
from verdict import Verdict

from . import gaps
from .clock import DAY, HOUR, MINUTE, Clock
from .judge import Problem, judge_figures, judge_year
from .plan import EVENTS_A_YEAR, FIRST_HOSTS, START, TEAMS, Event, describe_time, make_plan
from .site import Host, Site

ACTIONS = (*EVENTS_A_YEAR, 'daily-scaling')
TEMPORARY_VOLUME = '/mnt/restore'
REPORT_INTERVAL = 30  # The team looks at the open alerts after every second report.
SILENCE = 6 * MINUTE  # The rule host_silent needs up to four minutes to notice a silent host.
PATIENCE = 70 * MINUTE  # An alert that should end by itself gets this much time with data.
# The steps of the clock, in seconds. Members take each other for slow after a second without a message.
SINGLE_STEP, CLUSTER_STEP = 5, 0.95


class Year:
    """Plays the hosts and the team. Each day is some minutes with data, and then the clock jumps to the next one."""

    def __init__(self, site: Site, seed: int, scales_daily: bool) -> None:
        self.site, self.clock, self.chance = site, site.clock, random.Random(seed)
        self.hosts = {name: Host(name, team) for name, team in FIRST_HOSTS.items()}
        self.day = -1  # the number of days since the start
        self.scaled_teams = TEAMS if scales_daily else ()
        self.hosts_of_the_day: list[Host] = []
        self.problems: list[Problem] = []
        self.stale: list[str] = []
        self.reports = self.reports_at_last_event = self.reports_at_end_of_story = 0
        self.unanswered = ''  # the ID of an alert that the team does not acknowledge
        self.not_awaited: set[str] = set()  # the IDs of alerts whose end this week does not wait for
        self.story: Iterator[str] = iter(())  # gives the further lines of each report
        self.failing_nights = range(0)

    def pass_time(self, seconds: float, until: Callable[[], bool] = lambda: False) -> None:
        """Lets the hosts report and the team acknowledge, for some time or until the condition holds."""
        for _ in range(round(seconds / REPORT_INTERVAL)):
            if until():
                return
            now = self.clock.now()
            self.site.write(self.hosts.values(), next(self.story, ''))
            self.reports += 1
            if self.reports % 2 == 0:
                self.acknowledge_alerts()
            self.clock.run_until(now + REPORT_INTERVAL - (now - START) % REPORT_INTERVAL)

    def jump_to(self, moment: float) -> None:
        # The jump makes host_silent count at once. It must find a report that came after its previous count.
        self.site.write(self.hosts.values())
        self.clock.run_until(self.clock.now() + 1)
        self.clock.jump_to(moment)
        # The pages of a change of shift arrive now, before they could be taken for those of a planted problem.
        self.pass_time(1.5 * MINUTE)
        self.site.wait_until_ready()

    def begin_next_day(self) -> None:
        """Jumps to the next morning, on which each team's autoscaler starts a host and retires that of the day before."""
        self.day += 1
        leaving, self.hosts_of_the_day = self.hosts_of_the_day, list(map(self.add_host, self.scaled_teams))
        self.story = self.run_backup()
        self.jump_to(START + self.day * DAY)
        if leaving:
            self.retire(*leaving)

    def run_backup(self) -> Iterator[str]:
        """Reports the result of the nightly backup. A series of failures is one problem, also if the rule is edited meanwhile."""
        has_failed = self.day in self.failing_nights
        problem = self.plant('nightly', 'backup:vault') if has_failed and self.day == self.failing_nights[0] else None
        if problem:
            problem.end = problem.start + 2 * MINUTE
            self.not_awaited.add(problem.alert)
        yield f'backup,host=vault,team=web value={gaps.BAD if has_failed else gaps.GOOD} {int(self.clock.now())}\n'
        if problem:
            self.exclude_host('backup', f'{gaps.EXCLUDED_HOST}{self.day}')

    def exclude_host(self, rule: str, host: str) -> None:
        self.site.write_rule(rule, gaps.RULES[rule].replace('.rare()', f""".rare().where(lambda: "host" != '{host}')"""))
        self.site.apply()

    def play_story(self) -> Iterator[str]:
        """Gives the lines of each report of a story (gaps.py), and meanwhile edits a rule and lets InfluxDB fail."""
        name, start = str(self.day), int(START + (self.clock.now() - START) // gaps.STEP * gaps.STEP)
        story, excluded = gaps.make_story(self.chance, name), gaps.EXCLUDED_HOST + name
        planted = {series.alert: [Problem('gap', series.alert, start + second, start + second + 2 * MINUTE) for second in series.list_problems()]
                   for series in story}
        self.problems += [problem for problems in planted.values() for problem in problems]
        # The series of the query go on while it fails. The excluded host never recovers, so only the edit can end its alert.
        self.problems += [Problem('gap', alert, start, start + 3 * MINUTE) for alert in (f'queue:{name}', f'battery:{excluded}')]
        failure = range(5 * MINUTE, self.chance.randint(12, 68) * MINUTE)
        self.site.write_rule('queue', gaps.QUERY_RULE)
        for second in range(0, gaps.LENGTH, gaps.STEP):
            self.site.queue = None if second in failure else {name: gaps.BAD if second < gaps.RECOVERY else gaps.GOOD}
            if second == 0:
                self.site.apply()
            if second == 15 * MINUTE:
                self.exclude_host('battery', excluded)
            if second == gaps.RETURN - MINUTE:
                silent = self.list_ids_without_data()
                for first, *later in planted.values():
                    first.was_closed_early = bool(later) and first.alert not in silent
                if f'battery:{excluded}' in self.list_open_ids():
                    self.stale.append(f'battery:{excluded} is open although an edit has excluded its host')
            yield (''.join(series.make_lines(second, start) for series in story) +
                   f'battery,host={excluded},team=web value={gaps.BAD} {start + second}\n')
        (self.site.repository / 'tasks/queue.tick').unlink()
        self.site.apply()

    def retire(self, *hosts: Host) -> None:
        self.site.run_client('alerts', 'retire', *(host.name for host in hosts))
        self.pass_time(self.chance.choice((0, 1, 2)) * REPORT_INTERVAL)  # They still report while they shut down.
        for host in hosts:
            host.is_up = False

    def acknowledge_alerts(self) -> None:
        for alert in self.site.list_open_alerts():
            if alert['state'] == 'free' and alert['id'] != self.unanswered:
                self.site.acknowledge(alert)

    def list_open_ids(self) -> set[str]:
        return {alert['id'] for alert in self.site.list_open_alerts()}

    def list_ids_without_data(self) -> set[str]:
        return {alert['id'] for alert in self.site.list_open_alerts() if 'no-data-since' in alert}

    def wait_for_ends(self) -> None:
        """Waits until the alerts have ended or have no data, or until the patience since the last event is used up."""
        self.pass_time((self.reports_at_end_of_story - self.reports) * REPORT_INTERVAL)
        waited = (self.reports - self.reports_at_last_event) * REPORT_INTERVAL
        self.pass_time(PATIENCE - waited, until=lambda: self.list_open_ids() <= self.not_awaited | self.list_ids_without_data())

    def plant(self, kind: str, alert: str) -> Problem:
        self.problems.append(Problem(kind, alert, self.clock.now()))
        return self.problems[-1]

    def close(self, problem: Problem) -> None:
        """Notes that the problem is over. A page that is on its way gets one more minute."""
        problem.end = self.clock.now() + MINUTE

    def wait_for_pages(self, problem: Problem, count: int, seconds: float) -> bool:
        """Lets time pass without acknowledging the problem, and returns whether it has paged so often."""
        def has_paged() -> bool:
            return sum(map(problem.explains, self.site.pages)) >= count
        self.unanswered = problem.alert
        self.pass_time(seconds, until=has_paged)
        self.unanswered = ''
        return has_paged()

    def add_host(self, team: str) -> Host:
        host = Host(f'{team}{len(self.hosts)}', team)
        self.hosts[host.name] = host
        return host

    def fill_volume(self, kind: str, host: Host) -> None:
        problem = self.plant(kind, f'disk_full:{host.name}:{TEMPORARY_VOLUME}')
        host.volumes[TEMPORARY_VOLUME] = 96
        self.pass_time(3 * MINUTE)
        self.close(problem)

    # The kinds of events. README.md describes them.

    def play_restart(self) -> None:
        self.site.restart(self.chance.choice(self.site.members))
        self.pass_time(SILENCE)

    def play_outage(self, host: Host) -> None:
        problem = self.plant('outage', f'host_silent:{host.name}')
        host.is_up = False
        self.pass_time(SILENCE)
        host.is_up = True
        self.close(problem)
        self.pass_time(2 * MINUTE)

    def play_late_answer(self, host: Host) -> None:
        problem = self.plant('late-answer', f'host_silent:{host.name}')
        problem.escalates, host.is_up = True, False
        if self.wait_for_pages(problem, 1, SILENCE):
            self.wait_for_pages(problem, 2, 5.5 * MINUTE)
        problem.end = self.clock.now()
        self.pass_time(6 * MINUTE)  # The third step would be due, but for the acknowledgement.
        host.is_up = True
        self.pass_time(2 * MINUTE)

    def play_replacement(self, host: Host) -> None:
        problem = self.plant('replacement', f'host_silent:{host.name}')
        self.add_host(host.team)
        host.is_up = False
        self.not_awaited.add(problem.alert)
        has_paged = self.wait_for_pages(problem, 1, SILENCE)
        problem.end = self.clock.now()
        if has_paged:
            self.site.run_client('alerts', 'end', f'ops/{problem.alert}')
        self.pass_time(4 * MINUTE)

    def play_memory(self, host: Host) -> None:
        problem = self.plant('memory', f'memory:{host.name}')
        for _ in range(30 * MINUTE // REPORT_INTERVAL):
            host.memory = self.chance.uniform(96, 98)
            self.pass_time(REPORT_INTERVAL)
        host.memory = 50
        self.close(problem)

    def play_unit(self, host: Host) -> None:
        unit = f'run-u{len(self.problems)}.service'
        problem = self.plant('unit', f'unit_failed:{host.name}:{unit}')
        host.units[unit] = 'failed'
        self.pass_time(3 * MINUTE)
        del host.units[unit]
        self.close(problem)

    def play_volume(self, host: Host) -> None:
        self.fill_volume('volume', host)
        del host.volumes[TEMPORARY_VOLUME]

    def play_refill(self, host: Host) -> None:
        self.fill_volume('refill', host)
        host.volumes[TEMPORARY_VOLUME] = 10

    def play_team_change(self, host: Host) -> None:
        host.team = 'web' if host.team == 'db' else 'db'
        self.pass_time(SILENCE)

    def play_edit(self) -> None:
        rule = self.site.repository / 'tasks/host_silent.tick'
        script = rule.read_text()
        if '.groupBy(' not in script:
            raise Broken('the rule host_silent has no groupBy to edit')
        rule.write_text(script.replace('.groupBy(', ".groupBy('dc', ", 1))
        self.site.apply()
        self.pass_time(SILENCE)

    def play_nightly(self) -> None:
        self.failing_nights = range(self.day + 2, self.day + 5)

    def play_gaps(self) -> None:
        """Only begins the story, which goes on beside the week's breakdown."""
        self.story = self.play_story()
        self.reports_at_end_of_story = self.reports + gaps.LENGTH // gaps.STEP + 1

    def play_breakdown(self, host: Host) -> None:
        volume, unit = f'/mnt/nfs{len(self.problems)}', f'app{len(self.problems)}.service'
        for is_back in False, True:
            problems = [self.plant('breakdown', alert) for alert in (f'disk_full:{host.name}:{volume}', f'unit_failed:{host.name}:{unit}')]
            host.volumes[volume], host.units[unit] = 96, 'failed'
            self.pass_time(3 * MINUTE)
            for problem in problems:
                self.close(problem)
            if not is_back:
                del host.volumes[volume], host.units[unit]
                self.pass_time(PATIENCE)
                for problem in problems:
                    problem.was_closed_early = problem.alert not in self.list_ids_without_data()
        host.volumes[volume], host.units[unit] = 10, 'active'

    def play_autoscaling(self) -> None:
        self.wait_for_ends()  # The jumps must not give the week's other alerts more time.
        returning = self.add_host(self.chance.choice(TEAMS))
        returning.is_up = False
        for day in 1, 2, 3:
            self.begin_next_day()
            scaled = [returning, *map(self.add_host, TEAMS)]
            returning.is_up = True
            self.pass_time(3 * MINUTE)
            if day == 2:
                self.play_outage(returning)
            self.jump_to(START + self.day * DAY + 8 * HOUR)
            for host in self.chance.sample(scaled, len(scaled)):
                self.retire(host)
            self.pass_time(SILENCE)

    def play_week(self, week: int, events: list[Event]) -> None:
        while self.day < (week - 1) * 7:
            self.begin_next_day()
        self.not_awaited = self.list_open_ids()
        for event in events:
            print(describe_time(self.clock.now()), event.kind, event.host, file=sys.stderr, flush=True)
            hosts = [self.hosts[event.host]] if event.host else []
            getattr(self, 'play_' + event.kind.replace('-', '_'))(*hosts)
            self.reports_at_last_event = self.reports
        if events:
            self.wait_for_ends()
            silent = self.list_ids_without_data()
            self.site.run_client('alert', 'end', '-no-data', '-for', '52w')
            if not silent <= self.list_open_ids():
                raise Broken('alert end has ended alerts that are younger than its age')
            self.site.run_client('alert', 'end', '-no-data', '-for', '5m')

    def play(self, plan: list[Event], weeks: int) -> None:
        for week in range(1, weeks + 1):
            self.play_week(week, [event for event in plan if event.week == week])
        self.not_awaited = set()
        self.wait_for_ends()
        self.pass_time(2 * MINUTE)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument('--weeks', type=int, default=52, choices=range(4, 53), metavar='4..52')
    parser.add_argument('--members', type=int, default=1)


def play(options: argparse.Namespace, case: str, without: set[str], folder: Path, verdict: Verdict) -> None:
    # The members start a little early, so that the time which they need for it does not move the events.
    clock = Clock(folder, START - MINUTE, SINGLE_STEP if options.members == 1 else CLUSTER_STEP)
    site = Site(options.build, folder, options.members, clock)
    year = Year(site, int(case), 'daily-scaling' not in without)
    try:
        site.start()
        clock.run_until(START)
        year.play([event for event in make_plan(int(case), options.weeks) if event.kind not in without], options.weeks)
        judge_year(year.problems, site.pages, [alert for member in site.members for alert in site.list_open_alerts(member)], verdict)
        for member in site.members:
            judge_figures(site.pages, site.get_figures(member), verdict)
        for text in year.stale:
            verdict.find('stale', text)
        site.stop()
    finally:
        for defect in site.cluster.defects():
            verdict.find('defect', defect)
    used = os.times()
    verdict.notes.append(f'{year.reports * REPORT_INTERVAL / HOUR:.1f} hours with data; processor time: '
                         f'{used.user + used.system:.0f} s for the judge, {used.children_user + used.children_system:.0f} s for the programs')
