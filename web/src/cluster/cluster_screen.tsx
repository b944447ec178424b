/* The screen "Cluster": the health and load of each member, their problems, and recent events. */

import type { ComponentChildren } from 'preact'
import { shortenIds } from '../alerts/history_texts'
import { deleteResource, request } from '../api/client'
import { isAdmin } from '../api/session'
import type { LogEntry, Member, MemberStats, MissingMembers } from '../api/types'
import { useAction } from '../api/use_action'
import { useResponse } from '../api/use_response'
import { ErrorBanner, ResponseStatus } from '../components/banners'
import { Button } from '../components/button'
import { LevelIcon } from '../components/level_icon'
import { useTitle } from '../components/page_title'
import { promptForText } from '../components/prompt'
import { showMessage } from '../components/toast'
import { formatAge, formatBytes, formatList, formatNumber, formatPercent, formatShortList, formatTime, now, pluralize } from '../lib/format'
import { route } from '../lib/router'
import { listClusterEvents, replaceMemberIds } from './cluster_events'
import { compareMembers } from './compare_members'
import { DisagreementBanner } from './disagreement_banner'
import { getMemberName } from './member_names'
import { useDisagreement } from './use_disagreement'
import { isServingMember } from './use_members'

function formatHeadline(members: Member[]): string {
  const down = members.filter((member) => !member.answers).map(getMemberName)
  if (down.length) return `${formatShortList(down)} ${down.length > 1 ? 'are' : 'is'} down`
  return members.length > 1 ? `All ${members.length} members are online` : 'This member runs standalone'
}

/* Returns a sentence that names the members that see the cluster as the serving member does, or '' if no other member does. */
function describeAgreement(members: Member[]): string {
  const servingMember = members.find(isServingMember)
  const agreeingNames = servingMember
    ? members.filter((member) => member !== servingMember && member.reaches && !compareMembers(servingMember, member)).map(getMemberName)
    : []
  return servingMember && agreeingNames.length ? `${formatShortList([getMemberName(servingMember), ...agreeingNames])} agree on this.` : ''
}

const formatRounded = (value?: number): string => (value === undefined ? 'unknown' : formatNumber(Math.round(value)))

/* The chart covers the last hour in slots of 30 seconds. The time for which a member has been down is a red line. */
const SLOTS = 120
const SLOT_MS = 30_000

function ThroughputChart({ stats, member }: { stats: MemberStats; member: Member }) {
  const values = stats['points-per-second-hour'] ?? []
  const downSlots = member.answers ? 0 : Math.min(SLOTS, Math.ceil((now() - Date.parse(member['away-since'] ?? '')) / SLOT_MS) || 1)
  const firstSlot = SLOTS - downSlots - values.length
  const max = Math.max(1, ...values)
  const start = Math.min(SLOTS - 1, Math.max(0, firstSlot)) // A member that started recently fills the width too.
  return (
    <svg
      class="throughput-chart"
      viewBox={`${start} 0 ${SLOTS - start} 20`}
      preserveAspectRatio="none"
      role="img"
      aria-label={`In the last hour at most ${formatRounded(max)}`}
    >
      <path d={`M0 19H${SLOTS}`} />
      <polyline
        points={values
          .map((value, i) => [firstSlot + i, firstSlot + i + 1].map((x) => `${x},${(18 - (16 * value) / max).toFixed(1)}`).join(' '))
          .join(' ')}
      />
      {downSlots > 0 && <path class="downtime" d={`M${SLOTS - downSlots} 19H${SLOTS}`} />}
    </svg>
  )
}

function listStats(member: Member, stats: MemberStats): [string, string][] {
  const pending = stats['deliveries-waiting']
  return [
    // One member delivers the events of all topics.
    ['Role', stats['topics-delivering'] ? 'delivers notifications' : stats.topics ? 'standby' : 'no alerts yet'],
    ['Tasks', `${formatRounded(stats['tasks-executing'])} of ${formatRounded(stats.tasks)} running`],
    ['Series', formatRounded(stats.series)],
    ['Queue', pending ? `${pluralize(pending, 'notification')} for ${formatList(stats['waiting-for'] ?? [])}` : 'empty'],
    ['CPU, memory', `${formatPercent(stats.cpu ?? 0)}, ${formatBytes(stats['memory-bytes'] ?? 0)}`],
    ['Definitions', member['definitions-behind'] ? `${pluralize(member['definitions-behind'], 'change')} behind` : 'up to date']
  ]
}

/* `member.answers` is true if the member is online. `figures` has its current statistics, and `last` those from before it went down. */
function MemberCard({ member, children }: { member: Member; children: ComponentChildren }) {
  const latestStats = member.figures ?? member.last
  const rows = [
    ...(member.figures ? listStats(member, member.figures) : [['Down since', formatTime(member['away-since'], { withSeconds: true })]]),
    ['Address', member['api-address']],
    ['Version', member.version]
  ]
  return (
    <li class={`card member is-${member.answers ? 'OK' : 'CRITICAL'}`}>
      <div class="space-between">
        <h2>{getMemberName(member)}</h2>
        <span class="badge">
          {member.answers ? 'Online' : `Down${member['away-since'] ? ` for ${formatAge(member['away-since'])}` : ''}`}
        </span>
      </div>
      {member.figures && (
        <p class="muted">
          <strong class="headline">{formatRounded(member.figures['points-per-second'])}</strong> points per second
        </p>
      )}
      {latestStats && <ThroughputChart stats={latestStats} member={member} />}
      <dl>
        {rows.map(
          ([name, text]) =>
            text && (
              <div key={name}>
                <dt>{name}</dt>
                <dd>{text}</dd>
              </div>
            )
        )}
      </dl>
      {children}
    </li>
  )
}

/* Merges the problems that several members report. Their texts may differ in durations. */
function mergeProblems(members: Member[]) {
  const problems = new Map<string, { text: string; advice: string | undefined; reporters: string[] }>()
  for (const member of members)
    for (const problem of [...(member.problems ?? []), ...(member.warnings ?? [])]) {
      const text = replaceMemberIds(shortenIds(problem), members)
      const key = text.replace(/\b\d[\d.hm]*[hms]\b/g, '')
      problems.set(key, {
        text,
        advice: member.advice?.[problem],
        reporters: [...(problems.get(key)?.reporters ?? []), getMemberName(member)]
      })
    }
  return problems
}

export function ClusterScreen() {
  route.use()
  const response = useResponse<{ members: Member[] } & MissingMembers>('/cluster/figures', 'members', 5000)
  const log = useResponse<{ entries: LogEntry[] }>('/cluster/log?events=true&limit=60', 'members', 15_000)
  const [runAction, error] = useAction()
  const disagreement = useDisagreement()
  const members =
    response.value?.members.toSorted((a, b) => Number(a.answers) - Number(b.answers) || getMemberName(a).localeCompare(getMemberName(b))) ??
    []
  const online = members.filter((member) => member.answers).length
  const problems = mergeProblems(members)
  useTitle('Cluster')
  const addMember = async () => {
    const address = await promptForText('Add a member', 'Its RPC address: host:9091. It takes over the tasks and handlers of this cluster.')
    if (!address) return
    await request('POST', '/cluster/members', { 'rpc-address': address })
    showMessage(`${address} is a member.`)
  }
  const removeMember = async (member: Member) => {
    if (
      await promptForText(
        `Remove ${getMemberName(member)}`,
        `It becomes a standalone server, and its tasks are disabled. Type its name.`,
        getMemberName(member)
      )
    )
      await deleteResource(`/cluster/members/${member.id}`)
  }
  return (
    <main>
      <ResponseStatus response={{ ...response, value: undefined }} />
      {disagreement && <DisagreementBanner disagreement={disagreement} />}
      <div class="screen-header">
        {disagreement ? (
          <h2 class="headline grow">{formatHeadline(members)}</h2>
        ) : (
          <h1>{members.length ? formatHeadline(members) : 'Cluster'}</h1>
        )}
        {isAdmin() && <Button label="Add a member…" onClick={() => runAction(addMember)} />}
        {members.length > 1 && (
          <p class="muted subtitle">
            {online < members.length && `${online} of ${members.length} members are online. `}
            {describeAgreement(members)}
          </p>
        )}
      </div>
      <ErrorBanner error={error} />
      <ul class="members" aria-label="Members">
        {members.map((member) => (
          <MemberCard key={member.id} member={member}>
            {!member.answers && isAdmin() && (
              <>
                <p class="muted">To replace it, add the new member first.</p>
                <Button label={`Remove ${getMemberName(member)}…`} onClick={() => runAction(() => removeMember(member))} />
              </>
            )}
          </MemberCard>
        ))}
      </ul>
      <div class="columns">
        {problems.size > 0 && (
          <section class="card section" aria-label="Problems">
            <h2>Problems</h2>
            {[...problems].map(([key, { text, advice, reporters }]) => (
              <p key={key} class="problem">
                <strong>{text}</strong>
                <span class="block">{advice}</span>
                <span class="muted">Reported by {formatList(reporters)}</span>
              </p>
            ))}
          </section>
        )}
        <section class="card section" aria-label="What happened">
          <h2>What happened</h2>
          <ErrorBanner error={log.error} />
          <div class="log events">
            {listClusterEvents(log.value?.entries ?? [], members).map((event) => (
              <div key={event.time + event.text}>
                <time dateTime={event.time}>{formatTime(event.time, { withSeconds: true })}</time>
                <LevelIcon level={event.level} size={13} />
                <span>
                  {event.text} {event.reporters.length > 0 && <span class="muted">(on {formatShortList(event.reporters)})</span>}
                </span>
              </div>
            ))}
          </div>
        </section>
      </div>
    </main>
  )
}
