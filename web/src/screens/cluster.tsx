/* Is the cluster well, who does what? */
import type { ComponentChildren } from 'preact'
import { ask } from '../ask'
import { difference } from '../difference'
import { Disagreement } from '../disagree'
import { bytes, clock, count, now, number, percent, since } from '../format'
import { list, nameOf, some } from '../members'
import { Button, Refusal, State, say, useAction, useTitle } from '../parts'
import { place } from '../route'
import { call, drop, isAdmin, useAnswer } from '../server'
import type { Figures, LogEntry, Member, Missing } from '../types'
import { useViews } from '../views'

const nameIn = (members: Member[], id: unknown): string => {
  const m = members.find((o) => o.id === id)
  return m ? nameOf(m) : String(id)
}

const NAMES = ['problem', 'member', 'task', 'topic', 'handler', 'template', 'id'] // what an entry is about; the log has the rest
const MANY = 6 // members: the table is turned

function verdict(members: Member[]): string {
  const away = members.filter((m) => !m.answers)
  const rest = members.filter((m) => m.answers).map(nameOf)
  const [first] = away
  if (!first) return members.length > 1 ? `All ${members.length} members answer` : 'This member is a cluster of its own'
  const who =
    away.length > 1
      ? `${list(away.map(nameOf))} are away`
      : `${nameOf(first)} is away${first['away-since'] ? ` since ${clock(first['away-since'])}` : ''}`
  return `${who}. ${list(rest)} ${rest.length > 1 ? 'do' : 'does'} ${away.length > 1 ? 'their' : 'its'} work.`
}

/* The sentence is what one member sees: do the others see it, too? */
function seenBy(members: Member[]): string {
  const own = members.find((m) => m.asked)
  const same = own ? members.filter((m) => m !== own && m.reaches && !difference(own, m)).map(nameOf) : []
  return own && same.length ? `Seen by ${nameOf(own)}; ${list(same)} ${same.length > 1 ? 'see' : 'sees'} the same.` : ''
}

interface Line extends LogEntry {
  by: string[]
  about: string[]
}

/* What several members say at a time, or one says of several, is one line. */
function lines(entries: LogEntry[], members: Member[]): Line[] {
  const all: Line[] = []
  for (const e of entries) {
    const about = Object.entries(e.fields ?? {})
      .filter(([k, v]) => v !== '' && NAMES.includes(k))
      .map(([, v]) => nameIn(members, v))
    const near = all.find((l) => l.text === e.text && Date.parse(l.time) - Date.parse(e.time) < 5000)
    if (near) {
      near.by = [...new Set([...near.by, e.name ?? ''])]
      near.about = [...new Set([...near.about, ...about])]
    } else all.push({ ...e, by: [e.name ?? ''], about })
  }
  return all
}

const n = (v?: number): string => (v === undefined ? 'not known' : number(Math.round(v)))

/* The last hour, as the member has it; where it is away a red line. */
const SLOTS = 120
const SLOT_MS = 30_000

function Curve({ f, m }: { f: Figures; m: Member }) {
  const values = f['points-per-second-hour'] ?? []
  const gone = m.answers ? 0 : Math.min(SLOTS, Math.ceil((now() - Date.parse(m['away-since'] ?? '')) / SLOT_MS) || 1)
  const first = SLOTS - gone - values.length
  const most = Math.max(1, ...values)
  return (
    <svg class="curve" viewBox={`0 0 ${SLOTS} 20`} preserveAspectRatio="none" role="img" aria-label={`In the last hour at most ${n(most)}`}>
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

const FIGURES: [string, (f: Figures, m: Member) => ComponentChildren, string?][] = [
  [
    'Points a second',
    (f, m) => (
      <>
        <Curve f={f} m={m} /> {m.answers ? n(f['points-per-second']) : 'none'}
      </>
    )
  ],
  [
    'Runs',
    (f) =>
      f.tasks === f['tasks-executing']
        ? `all ${count(f.tasks ?? 0, 'task')}`
        : `${n(f['tasks-executing'])} of ${count(f.tasks ?? 0, 'task')}`,
    'nothing'
  ],
  ['Series', (f) => n(f.series)],
  // One member delivers the events of all topics.
  ['Alerts', (f) => (f['topics-delivering'] ? <b>delivers</b> : f.topics ? 'stands by' : 'none yet'), 'nothing'],
  [
    'Still to be delivered',
    (f) => (f['deliveries-waiting'] ? `${count(f['deliveries-waiting'], 'event')}, to ${list(f['waiting-for'] ?? [])}` : 'nothing'),
    'not known'
  ],
  ['Processor, memory', (f) => `${percent(f.cpu ?? 0)}, ${bytes(f['memory-bytes'] ?? 0)}`]
]

/* `gone`: what one that is away does; else what it said last. */
function Cell({ m, of: [name, of, gone] }: { m: Member; of: (typeof FIGURES)[number] }) {
  if (m.figures) return <td>{of(m.figures, m)}</td>
  if (gone || !m.last) return <td class="muted">{gone ?? 'not known'}</td>
  return (
    <td class="muted">
      {name !== 'Points a second' && 'was '}
      {of(m.last, m)}
    </td>
  )
}

const Head = ({ m }: { m: Member }) => (
  <th scope="col">
    <b>{nameOf(m)}</b>
    <br />
    {m.answers ? (
      m.asked ? (
        'answers, shows this page'
      ) : (
        'answers'
      )
    ) : (
      <span class="bad">no answer {m['away-since'] && `for ${since(m['away-since'])}`}</span>
    )}
  </th>
)

function describeDefinitions(m: Member): string {
  if (m['definitions-behind']) return `${count(m['definitions-behind'], 'change')} behind`
  return m.answers ? 'up to date' : 'not known'
}

export function Cluster() {
  place.use()
  const answer = useAnswer<{ members: Member[] } & Missing>('/cluster/figures', 'members', 5000)
  const log = useAnswer<{ entries: LogEntry[] }>('/cluster/log?events=true&limit=60', 'members', 15_000)
  const [act, error] = useAction()
  const views = useViews()
  const members = answer.value?.members ?? []
  // The same problem at several members is one; IDs say little to people.
  const problems = new Map<string, string[]>()
  const advice = new Map<string, string>()
  for (const m of members)
    for (const p of [...(m.problems ?? []), ...(m.warnings ?? [])]) {
      const text = members.reduce((t, o) => t.replaceAll(o.id, nameOf(o)), p)
      problems.set(text, [...(problems.get(text) ?? []), nameOf(m)])
      if (m.advice?.[p]) advice.set(text, m.advice[p])
    }
  useTitle('Cluster')
  const add = async () => {
    const address = await ask('Add a member', 'Its RPC address: host:9091. It takes over the tasks and handlers of this cluster.')
    if (!address) return
    await call('POST', '/cluster/members', { 'rpc-address': address })
    say(`${address} is a member.`)
  }
  const remove = async (m: Member) => {
    if (await ask(`Remove ${nameOf(m)}`, `It becomes a cluster of its own, its tasks disabled. Type its name.`, nameOf(m)))
      await drop(`/cluster/members/${m.id}`)
  }
  const many = members.length > MANY
  return (
    <main class="split cluster">
      <section class="pane" aria-label="Members">
        <State of={answer} />
        {views && <Disagreement views={views} />}
        <div class="verdict">
          {views ? <h2 class="big">{verdict(members)}</h2> : <h1>{members.length ? verdict(members) : 'Cluster'}</h1>}
          <p class="muted under">{seenBy(members)}</p>
        </div>
        <Refusal error={error} />
        {members.length > 0 && (
          <div class="scroll" role="region" aria-label="Figures" tabIndex={0}>
            {many ? (
              <table class="wide-rows">
                <thead>
                  <tr>
                    <th>Member</th>
                    {FIGURES.map(([name]) => (
                      <th key={name}>{name}</th>
                    ))}
                  </tr>
                </thead>
                <tbody>
                  {members.map((m) => (
                    <tr key={m.id}>
                      <td>
                        <b>{nameOf(m)}</b> {!m.answers && <span class="bad">no answer</span>}
                      </td>
                      {FIGURES.map((f) => (
                        <Cell key={f[0]} m={m} of={f} />
                      ))}
                    </tr>
                  ))}
                </tbody>
              </table>
            ) : (
              <table class="own">
                <thead>
                  <tr>
                    <td />
                    {members.map((m) => (
                      <Head key={m.id} m={m} />
                    ))}
                  </tr>
                </thead>
                <tbody>
                  {FIGURES.map((f) => (
                    <tr key={f[0]}>
                      <th scope="row">{f[0]}</th>
                      {members.map((m) => (
                        <Cell key={m.id} m={m} of={f} />
                      ))}
                    </tr>
                  ))}
                  {members.length > 1 && (
                    <tr>
                      <th scope="row">Definitions</th>
                      {members.map((m) => (
                        <td key={m.id}>{describeDefinitions(m)}</td>
                      ))}
                    </tr>
                  )}
                  <tr>
                    <th scope="row">Address, version</th>
                    {members.map((m) => (
                      <td key={m.id}>
                        {m['api-address']}
                        {m.version && `, ${m.version}`}
                      </td>
                    ))}
                  </tr>
                </tbody>
              </table>
            )}
          </div>
        )}
      </section>
      <section class="pane" aria-label="What happened">
        <div class="part">
          <h2>What happened</h2>
          <Refusal error={log.error} />
          <div class="log two">
            {lines(log.value?.entries ?? [], members).map((e) => (
              <div key={e.time + e.text}>
                <time dateTime={e.time}>{clock(e.time, true)}</time>
                <span class={e.level === 'error' ? 'bad' : ''}>
                  {e.text}
                  {e.about.length > 0 && `: ${some(e.about)}`} <span class="muted">({list(e.by)})</span>
                </span>
              </div>
            ))}
          </div>
        </div>
        {problems.size > 0 && (
          <div class="part">
            <h2>Look at</h2>
            {[...problems].map(([text, at]) => (
              <p key={text} class="look">
                {text} <span class="muted">({list(at)})</span>
                <br />
                {advice.get(text)}
              </p>
            ))}
          </div>
        )}
        {isAdmin() && (
          <div class="part">
            <h2>Members</h2>
            <p class="muted">To replace one: add the new one first, then remove the old one.</p>
            <div class="acts">
              <Button label="Add a member…" act={() => act(add)} />
              {members
                .filter((m) => !m.answers)
                .map((m) => (
                  <Button key={m.id} label={`Remove ${nameOf(m)}…`} act={() => act(() => remove(m))} />
                ))}
            </div>
          </div>
        )}
      </section>
    </main>
  )
}
