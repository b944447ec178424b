/* Tasks: the list, with those that cannot alert and those that are noise; one of them; and the screens that change rules, which are loaded
 * when they are opened. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { mayChange, useAnswer, useMembers } from '../api/client'
import type { Explanation, TaskList, TaskRow } from '../api/types'
import { NextStep } from '../app/onboarding'
import { Bars } from '../charts/bar_chart'
import { Button, Mark, Narrow, Refusal, Section, useTitle } from '../components/button'
import { clock, count, duration, LEVELS, now, number, percent } from '../lib/format'
import { go, path, place, withQuery } from '../lib/router'
import { cell } from '../lib/store'
import { OneTask } from './task_screen'

const PAGE = 100
const FEW = 10

const TROUBLE = {
  'does-not-run': 'does not run',
  'all-fail': 'all points fail',
  'no-data': 'gets no data',
  noisy: 'is noisy',
  'never-alerted': 'never alerted'
}

/* In the words of the node that cannot work with them. */
function Fails({ t }: { t: TaskRow }) {
  const nodes = useAnswer<Explanation>(path('explain', t.id)).value?.nodes
  const error = nodes?.find((n) => n.node === t.activity?.failing)?.errors[0]
  return (
    <>
      {number(error?.count ?? t.activity?.errors ?? 0)} at {t.activity?.failing}
      {error && `: ${error.error}`}
    </>
  )
}

const Name = ({ t }: { t: TaskRow }) => (
  <td>
    <a class="id" href={path('tasks', t.id)}>
      {t.id}
    </a>
  </td>
)

function Row({ t, uptime }: { t: TaskRow; uptime: number }) {
  const { week: w, activity: a } = t
  const levels = LEVELS.filter((l) => t.open[l])
  const ran = Math.max(1000, Math.min(now() - Date.parse(t['last-enabled'] ?? ''), uptime))
  return (
    <tr>
      <Name t={t} />
      <td>
        {levels.map((l) => (
          <span key={l} class="lv">
            <Mark level={l} size={13} /> {number(t.open[l])}{' '}
          </span>
        ))}
        {!levels.length && <span class="muted">none</span>}
      </td>
      <td class="r desk">{w.alerts > 0 && <Bars values={w.days} label="Alerts a day" />}</td>
      <td class="r few">{w.alerts > 0 && number(w.alerts)}</td>
      <td class="r">{w.messages > 0 && number(w.messages)}</td>
      <td class="r desk">{w.ended > 0 && percent(w.brief / w.ended)}</td>
      {a ? (
        <>
          <td class="r desk">{number(a.series)}</td>
          <td class="r desk">{number(Math.round(a['points-per-second'] * 60))}</td>
          <td class="r desk">{percent(a['cpu-ns'] / 1e6 / ran)}</td>
        </>
      ) : (
        <td class={t.error ? 'desk bad r' : 'desk muted r'} colSpan={3}>
          {t.error ? 'does not run' : t.status === 'enabled' ? 'is about to start' : 'is disabled'}
        </td>
      )}
      <td class="r desk muted">{clock(t.modified)}</td>
    </tr>
  )
}

function List() {
  const { query } = place.use()
  const filter = query.get('filter') ?? ''
  const page = Number(query.get('page'))
  const [look, setLook] = useState(FEW)
  const question = { filter, offset: `${page * PAGE}`, limit: `${PAGE}`, look: `${look}` }
  const answer = useAnswer<TaskList>(`/activity?${new URLSearchParams(question)}`, 'members', 15_000)
  const last = useRef<TaskList | undefined>(undefined) // until the next page is here
  if (answer.value) last.current = answer.value
  const list = last.current
  const dead = list?.['cannot-alert']
  const at = list?.['look-at']
  const uptime = useMembers()?.find((m) => m.asked)?.figures?.uptime
  useTitle('Tasks')
  return (
    <main>
      <div class="verdict">
        <h1>{!list ? 'Tasks' : count(list.all, 'task') + (dead ? `, ${number(dead)} of them cannot alert` : '')}</h1>
        <Narrow value={filter} />
        {mayChange() && <Button main hint="n" label="New rule" act={() => go('/new')} />}
      </div>
      <Refusal error={answer.error} />
      {list?.all === 0 && mayChange() && <NextStep />}
      {at && at.total > 0 && !filter && (
        <Section name="Need attention" n={at.total}>
          <table class="wide-rows look-at">
            <tbody>
              {at.tasks.map((t) => (
                <tr key={t.id}>
                  <Name t={t} />
                  <td class={t.trouble?.['cannot-alert'] ? 'bad' : ''}>{t.trouble && TROUBLE[t.trouble.kind]}</td>
                  <td class="msg">{t.trouble?.text || <Fails t={t} />}</td>
                </tr>
              ))}
            </tbody>
          </table>
          {at.total > at.tasks.length && (
            <p class="pad">
              <Button label={`All ${number(at.total)}`} act={() => setLook(1000)} />
            </p>
          )}
        </Section>
      )}
      {!!list?.all && (
        <Section name={filter ? 'Found' : 'All'} n={`${number(list.total)}, the noisiest first`}>
          <div>
            <table class="wide-rows">
              <thead>
                <tr>
                  <th>Task</th>
                  <th>Open</th>
                  <th class="r desk" colSpan={2}>
                    Alerts, 7 d
                  </th>
                  <th class="r phone">Alerts, 7 d</th>
                  <th class="r">Notifications</th>
                  <th class="r desk" title="The share of alerts that ended within 5 minutes">
                    Short alerts
                  </th>
                  <th class="r desk">Series</th>
                  <th class="r desk">Points/min</th>
                  <th class="r desk">CPU</th>
                  <th class="r desk">Changed</th>
                </tr>
              </thead>
              <tbody>
                {list.tasks.map((t) => (
                  <Row key={t.id} t={t} uptime={uptime ? duration(uptime) : Number.POSITIVE_INFINITY} />
                ))}
              </tbody>
            </table>
          </div>
        </Section>
      )}
      {list && list.total > PAGE && (
        <p class="verdict">
          <span class="muted">
            {number(page * PAGE + 1)} to {number(page * PAGE + list.tasks.length)} of {number(list.total)}
          </span>
          <Button label="Previous" disabled={!page} act={() => go(withQuery({ page: page > 1 ? `${page - 1}` : '' }))} />
          <Button label="Next" disabled={(page + 1) * PAGE >= list.total} act={() => go(withQuery({ page: `${page + 1}` }))} />
        </p>
      )}
    </main>
  )
}

const rules = cell<typeof import('../rules') | undefined>(undefined)

function Changing({ id, screen }: { id: string; screen: string }) {
  const { Rules } = rules.use() ?? {}
  const [failed, setFailed] = useState(false)
  useEffect(() => {
    import('../rules').then(rules.set, () => setFailed(true))
  }, [])
  if (Rules) return <Rules id={id} screen={screen} />
  return <main>{failed && <p class="say">This screen could not be loaded. Reload the page when the server answers.</p>}</main>
}

export function Tasks() {
  const [first, id = '', screen = ''] = place.use().path
  if (first !== 'tasks' && first !== 'new')
    return (
      <main class="pad">
        <h1>There is no page at this address</h1>
        <a href="/">All alerts</a>
      </main>
    )
  if (first === 'new' || screen) return <Changing id={id} screen={screen || 'new'} />
  return id ? <OneTask key={id} id={id} /> : <List />
}
