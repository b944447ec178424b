/* Is the cluster well, who does what? */
import type { ComponentChildren } from 'preact'
import { shortenIds } from '../alerts/history_texts'
import { call, drop, isAdmin, useAnswer } from '../api/client'
import type { Figures, LogEntry, Member, Missing } from '../api/types'
import { Button, Mark, Refusal, State, say, useAction, useTitle } from '../components/button'
import { ask } from '../components/prompt'
import { bytes, clock, count, now, number, percent, since } from '../lib/format'
import { place } from '../lib/router'
import { listEvents, replaceMemberIds } from './cluster_events'
import { difference } from './compare_members'
import { Disagreement } from './disagreement_banner'
import { list, nameOf, some } from './member_names'
import { useViews } from './use_disagreement'

function verdict(members: Member[]): string {
  const down = members.filter((m) => !m.answers).map(nameOf)
  if (down.length) return `${some(down)} ${down.length > 1 ? 'are' : 'is'} down`
  return members.length > 1 ? `All ${members.length} members are online` : 'This member runs standalone'
}

/* The sentence is what one member sees: do the others see it, too? */
function seenBy(members: Member[]): string {
  const own = members.find((m) => m.asked)
  const same = own ? members.filter((m) => m !== own && m.reaches && !difference(own, m)).map(nameOf) : []
  return own && same.length ? `${some([nameOf(own), ...same])} agree on this.` : ''
}

const n = (v?: number): string => (v === undefined ? 'unknown' : number(Math.round(v)))

/* The last hour, as the member has it; where it is away a red line. */
const SLOTS = 120
const SLOT_MS = 30_000

function Curve({ f, m }: { f: Figures; m: Member }) {
  const values = f['points-per-second-hour'] ?? []
  const gone = m.answers ? 0 : Math.min(SLOTS, Math.ceil((now() - Date.parse(m['away-since'] ?? '')) / SLOT_MS) || 1)
  const first = SLOTS - gone - values.length
  const most = Math.max(1, ...values)
  const start = Math.min(SLOTS - 1, Math.max(0, first)) // A member that started recently fills the width too.
  return (
    <svg
      class="curve"
      viewBox={`${start} 0 ${SLOTS - start} 20`}
      preserveAspectRatio="none"
      role="img"
      aria-label={`In the last hour at most ${n(most)}`}
    >
      <path d={`M0 19H${SLOTS}`} />
      <polyline
        points={values
          .map((v, i) => [first + i, first + i + 1].map((x) => `${x},${(18 - (16 * v) / most).toFixed(1)}`).join(' '))
          .join(' ')}
      />
      {gone > 0 && <path class="gone" d={`M${SLOTS - gone} 19H${SLOTS}`} />}
    </svg>
  )
}

function listFigures(m: Member, f: Figures): [string, string][] {
  const pending = f['deliveries-waiting']
  return [
    // One member delivers the events of all topics.
    ['Role', f['topics-delivering'] ? 'delivers notifications' : f.topics ? 'standby' : 'no alerts yet'],
    ['Tasks', `${n(f['tasks-executing'])} of ${n(f.tasks)} running`],
    ['Series', n(f.series)],
    ['Queue', pending ? `${count(pending, 'notification')} for ${list(f['waiting-for'] ?? [])}` : 'empty'],
    ['CPU, memory', `${percent(f.cpu ?? 0)}, ${bytes(f['memory-bytes'] ?? 0)}`],
    ['Definitions', m['definitions-behind'] ? `${count(m['definitions-behind'], 'change')} behind` : 'up to date']
  ]
}

function MemberCard({ m, children }: { m: Member; children: ComponentChildren }) {
  const latest = m.figures ?? m.last
  const rows = [
    ...(m.figures ? listFigures(m, m.figures) : [['Down since', clock(m['away-since'], true)]]),
    ['Address', m['api-address']],
    ['Version', m.version]
  ]
  return (
    <li class={`card member is-${m.answers ? 'OK' : 'CRITICAL'}`}>
      <div class="ends">
        <h2>{nameOf(m)}</h2>
        <span class="badge">{m.answers ? 'Online' : `Down${m['away-since'] ? ` for ${since(m['away-since'])}` : ''}`}</span>
      </div>
      {m.figures && (
        <p class="muted">
          <strong class="big">{n(m.figures['points-per-second'])}</strong> points per second
        </p>
      )}
      {latest && <Curve f={latest} m={m} />}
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

/* The same problem at several members is one, even if they have known it for different times. */
function mergeProblems(members: Member[]) {
  const problems = new Map<string, { text: string; advice: string | undefined; reporters: string[] }>()
  for (const m of members)
    for (const problem of [...(m.problems ?? []), ...(m.warnings ?? [])]) {
      const text = replaceMemberIds(shortenIds(problem), members).replace(/^member (\S+) ?\(.*?\) is failed/, '$1 has been down')
      const key = text.replace(/\b\d[\d.hm]*[hms]\b/g, '')
      problems.set(key, { text, advice: m.advice?.[problem], reporters: [...(problems.get(key)?.reporters ?? []), nameOf(m)] })
    }
  return problems
}

export function Cluster() {
  place.use()
  const answer = useAnswer<{ members: Member[] } & Missing>('/cluster/figures', 'members', 5000)
  const log = useAnswer<{ entries: LogEntry[] }>('/cluster/log?events=true&limit=60', 'members', 15_000)
  const [act, error] = useAction()
  const views = useViews()
  const members =
    answer.value?.members.toSorted((a, b) => Number(a.answers) - Number(b.answers) || nameOf(a).localeCompare(nameOf(b))) ?? []
  const online = members.filter((m) => m.answers).length
  const problems = mergeProblems(members)
  useTitle('Cluster')
  const add = async () => {
    const address = await ask('Add a member', 'Its RPC address: host:9091. It takes over the tasks and handlers of this cluster.')
    if (!address) return
    await call('POST', '/cluster/members', { 'rpc-address': address })
    say(`${address} is a member.`)
  }
  const remove = async (m: Member) => {
    if (await ask(`Remove ${nameOf(m)}`, `It becomes a standalone server, and its tasks are disabled. Type its name.`, nameOf(m)))
      await drop(`/cluster/members/${m.id}`)
  }
  return (
    <main>
      <State of={{ ...answer, value: undefined }} />
      {views && <Disagreement views={views} />}
      <div class="verdict">
        {views ? <h2 class="big grow">{verdict(members)}</h2> : <h1>{members.length ? verdict(members) : 'Cluster'}</h1>}
        {isAdmin() && <Button label="Add a member…" act={() => act(add)} />}
        {members.length > 1 && (
          <p class="muted under">
            {online < members.length && `${online} of ${members.length} members are online. `}
            {seenBy(members)}
          </p>
        )}
      </div>
      <Refusal error={error} />
      <ul class="members" aria-label="Members">
        {members.map((m) => (
          <MemberCard key={m.id} m={m}>
            {!m.answers && isAdmin() && (
              <>
                <p class="muted">To replace it, add the new member first.</p>
                <Button label={`Remove ${nameOf(m)}…`} act={() => act(() => remove(m))} />
              </>
            )}
          </MemberCard>
        ))}
      </ul>
      <div class="columns">
        {problems.size > 0 && (
          <section class="card part" aria-label="Problems">
            <h2>Problems</h2>
            {[...problems].map(([key, { text, advice, reporters }]) => (
              <p key={key} class="look">
                <strong>{text}</strong>
                <span class="line">{advice}</span>
                <span class="muted">Reported by {list(reporters)}</span>
              </p>
            ))}
          </section>
        )}
        <section class="card part" aria-label="What happened">
          <h2>What happened</h2>
          <Refusal error={log.error} />
          <div class="log events">
            {listEvents(log.value?.entries ?? [], members).map((e) => (
              <div key={e.time + e.text}>
                <time dateTime={e.time}>{clock(e.time, true)}</time>
                <Mark level={e.level} size={13} />
                <span>
                  {e.text} {e.reporters.length > 0 && <span class="muted">(on {some(e.reporters)})</span>}
                </span>
              </div>
            ))}
          </div>
        </section>
      </div>
    </main>
  )
}
