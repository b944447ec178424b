/* Who changed a rule, when and why; and the way back. */
import { useState } from 'preact/hooks'
import { author } from '../../alerts/actions/acknowledge'
import { call, mayChange, useAnswer } from '../../api/client'
import type { History } from '../../api/types'
import { Button, focusSelectedRow, Refusal, say, useAction, useTitle } from '../../components/button'
import { Empty } from '../../components/empty_state'
import { clock, count, now, since } from '../../lib/format'
import { go, path, place, withQuery } from '../../lib/router'
import { useKeys } from '../../lib/shortcuts'
import { Effect } from '../backtest/backtest_pane'
import type { Range } from '../backtest/range_picker'
import { useBacktest } from '../backtest/use_backtest'
import { Reason, whoOf } from '../review_pane'
import type { Version } from '../values/rule_values'
import { Difference, isSame } from './diff'

function Back({ id, to, latest }: { id: string; to: Version; latest: Version }) {
  const [note, setNote] = useState(`version ${to.version} again`)
  const [range, setRange] = useState<Range>(7)
  const [act, error] = useAction()
  const { script, vars } = to
  const same = isSame(to, latest)
  const effect = useBacktest(
    same ? undefined : { task: id, name: `version ${to.version}`, script, vars, compare: id, values: 'none' },
    range
  )
  const restore = async () => {
    const by = await author()
    if (!by) return
    const change = (version: number, why: string, given: number) =>
      call('PATCH', path('tasks', id), { 'restore-version': version, 'if-version': given, note: why, reload: true, ...by })
    await change(to.version, note, latest.version)
    say(`${id} is as it was in version ${to.version}.`, () => change(latest.version, 'undone', latest.version + 1))
    go(`${path('tasks', id)}/versions`)
  }
  return (
    <section class="pane" aria-label={`Version ${to.version}`}>
      <div class="part">
        <h2>{same ? 'The present rule is the same' : `What changes when version ${to.version} is used again`}</h2>
        <Difference from={latest} to={to} />
      </div>
      {!same && mayChange() && (
        <form
          class="part"
          onSubmit={(e) => {
            e.preventDefault()
            act(restore)
          }}
        >
          <Reason note={note} set={setNote} />
          <Refusal error={error} what="Nothing was changed." />
          <div class="acts">
            <Button main hint="Ctrl Enter" label={`Use version ${to.version} again`} act={() => act(restore)} />
          </div>
        </form>
      )}
      {!same && <Effect of={effect} range={range} setRange={setRange} />}
    </section>
  )
}

const DAY = 86_400_000
const COUNTED = 10 // versions: each takes a look into the history

/* How often alerts changed their level while a version was in use. */
function Rate({ task, from, to }: { task: string; from: string; to: string | undefined }) {
  const question = new URLSearchParams({ task, from, ...(to ? { to } : {}), limit: '1' })
  const { value } = useAnswer<History>(`/alerts/history?${question}`)
  const begin = Math.max(Date.parse(from), Date.parse(value?.['known-since'] ?? from))
  const days = ((to ? Date.parse(to) : now()) - begin) / DAY
  return value && days > 1 / 24 ? <>, {count(Math.round(value.total / days), 'change')} of alerts a day</> : null
}

export function Versions({ id }: { id: string }) {
  const { query } = place.use()
  const all = `${path('tasks', id)}/versions`
  const answer = useAnswer<{ versions: Version[] }>(all, '', 15_000)
  const versions = answer.value?.versions ?? []
  const chosen = Number(query.get('version'))
  const latest = useAnswer<Version>(versions[0] ? `${all}/${versions[0].version}` : '').value
  const to = useAnswer<Version>(chosen ? `${all}/${chosen}` : '')
  useTitle(`Versions of ${id}`)
  const at = versions.findIndex((v) => v.version === chosen)
  const select = (by: number) => {
    const next = versions[Math.min(Math.max(at + by, 0), versions.length - 1)]
    if (next) go(withQuery({ version: `${next.version}` }), true)
    focusSelectedRow()
  }
  const down = () => select(1)
  const up = () => select(-1)
  useKeys({ j: down, ArrowDown: down, k: up, ArrowUp: up, Escape: () => go(path('tasks', id)) })
  return (
    <main class="task rules">
      <a class="back" href={path('tasks', id)}>
        ‹ {id}
      </a>
      <div class="verdict">
        <div class="name grow">
          <h1>{id}</h1>
          <span class="muted">{versions.length > 0 && count(versions.length, 'version')}</span>
        </div>
        {mayChange() && <Button hint="e" label="Edit" act={() => go(`${path('tasks', id)}/edit`)} />}
      </div>
      <Refusal error={answer.error ?? to.error} />
      <div class={to.value ? 'split flowing asked' : 'split flowing'}>
        <section class="pane" aria-label="Versions">
          <ol class="versions">
            {versions.map((v, i) => (
              <li key={v.version} class={v.version === chosen ? 'sel' : ''}>
                <a href={withQuery({ version: `${v.version}` })} aria-current={v.version === chosen}>
                  {v.note ? <b>{v.note}</b> : <span>no reason given</span>}
                  <time dateTime={v.time}>{clock(v.time)}</time>
                  <span class="muted">
                    Version {v.version}
                    {(v.user || v.program) && `, ${whoOf(v)}`}
                    {i === 0 && `, in use for ${since(v.time)}`}
                    {i < COUNTED && <Rate task={id} from={v.time} to={versions[i - 1]?.time} />}
                  </span>
                </a>
              </li>
            ))}
          </ol>
          <p class="foot">The latest 50 versions are stored, on each member.</p>
        </section>
        {to.value && latest ? (
          <Back key={to.value.version} id={id} to={to.value} latest={latest} />
        ) : (
          <Empty icon="Timeline">Each change of the rule makes a version. Select an earlier one to compare or restore it.</Empty>
        )}
      </div>
    </main>
  )
}
