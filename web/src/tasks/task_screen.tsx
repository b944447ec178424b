/* One task: its pipeline, and why it alerted, or did not. */
import { useEffect } from 'preact/hooks'
import { call, drop, mayChange, useAnswer, useMembers } from '../api/client'
import type { AlertList, Explanation, Task } from '../api/types'
import { Button, copyLink, Refusal, say, useAction, useTitle } from '../components/button'
import { ask } from '../components/prompt'
import { clock, count, LEVELS, number } from '../lib/format'
import { go, path, place, withQuery } from '../lib/router'
import { useKeys } from '../lib/shortcuts'
import { Changes, Reason } from './evaluation'
import { FileNotice } from './file_notice'
import { Cost, Flow, useRates } from './pipeline'
import { AlertingRules } from './prometheus_rules'

const EVERY = 5000

/* "runs on 2 of 3 members, watches 260 series, 2 are open" */
function useSummary(id: string, series: number): string {
  const runs = useAnswer<{ tasks: { members: unknown[] }[] }>(`/cluster/tasks?task=${encodeURIComponent(id)}`, 'members').value?.tasks[0]
  const all = useMembers()?.length ?? 0
  const counts = useAnswer<AlertList>(`/alerts/events?${new URLSearchParams({ task: id, limit: '1' })}`, 'alerts silences').value?.counts
  const open = counts ? LEVELS.reduce((sum, l) => sum + counts.free[l] + counts.taken[l], 0) : 0
  const on = runs?.members.length ?? 0
  return [
    on === all ? `runs on ${all === 1 ? 'this member' : `all ${all} members`}` : `runs on ${on} of ${all} members`,
    series > 0 && `watches ${number(series)} series`,
    open > 0 ? count(open, 'open alert') : 'no open alerts'
  ]
    .filter(Boolean)
    .join(', ')
}

export function OneTask({ id }: { id: string }) {
  const { query } = place.use()
  const task = useAnswer<Task>(`${path('tasks', id)}?script-format=raw`, '', 15_000)
  const about = query.get('about') // a part of the event ID, as typed
  const event = query.get('why') ?? ''
  const at = query.get('at') ?? ''
  const question = new URLSearchParams({ event, ...(at ? { at } : {}) })
  const answer = useAnswer<Explanation>(`${path('explain', id)}?${question}`, 'alerts', EVERY)
  const [act, error] = useAction()
  const t = task.value
  const e = answer.value
  const named = about && !event && e?.why?.events?.find((id) => id.toLowerCase().includes(about.toLowerCase()))
  useEffect(() => {
    if (named) go(withQuery({ why: named, about: '' }), true)
  }, [named])
  const why = about && !event ? undefined : e?.why
  const isUnknown = !why && !!e && !!(event || about)
  const failing = e?.nodes.find((n) => n.errors.length)
  const rate = useRates(e?.nodes, answer.at)
  const summary = useSummary(id, Math.max(0, ...(e?.nodes.map((n) => n.groups) ?? [])))
  const on = t?.status === 'enabled'
  useTitle(id)
  useKeys({ Escape: () => go('/tasks') })
  const toggle = async () => {
    if (on && !(await ask(`Disable ${id}`, `No member runs it then, and it does not alert. Type its name.`, id))) return
    await call('PATCH', path('tasks', id), { status: on ? 'disabled' : 'enabled' })
  }
  const remove = async () => {
    if (!(await ask(`Delete ${id}`, 'Its script and versions are deleted, and its alerts end. Type its name.', id))) return
    await drop(path('tasks', id))
    say(`${id} is deleted.`)
    go('/tasks')
  }
  return (
    <main class="task">
      <div class="verdict">
        {why || isUnknown ? <h2 class="big">{id}</h2> : <h1>{id}</h1>}
        <span class="muted grow">{t && (t.error ? <b class="bad">{t.error}</b> : on ? summary : 'is disabled')}</span>
        <Button hint="v" label="Versions" act={() => go(`${path('tasks', id)}/versions`)} />
        {t && mayChange() && <Button hint="e" label="Edit" act={() => go(`${path('tasks', id)}/edit`)} />}
        {t && mayChange() && <Button label={on ? 'Disable…' : 'Enable'} act={() => act(toggle)} />}
        {t && mayChange() && <Button label="Delete…" act={() => act(remove)} />}
        <Button hint="y" label="Copy link" act={copyLink} />
      </div>
      <Refusal error={error ?? task.error} />
      {t && mayChange() && <FileNotice id={id} />}
      <div class={why ? 'split flowing asked' : 'split flowing'}>
        <section class="pane" aria-label="Pipeline">
          <div class="pad">
            <h2>Pipeline</h2>
            <p class="muted">Counts are live.{why?.at && ` The shaded values are those of ${why.event} at ${clock(why.at, true)}.`}</p>
          </div>
          {e ? <Flow nodes={e.nodes} why={why} script={t?.script ?? ''} rate={rate} /> : on && <Refusal error={answer.error} />}
          {e && <Cost nodes={e.nodes} rate={rate} />}
        </section>
        <section class="pane" aria-label="Why">
          {why ? (
            <Reason why={why} error={why.sentence ? undefined : failing?.errors[0]?.error} />
          ) : (
            isUnknown && (
              <div class="pad">
                <h1>No data for {event || about}</h1>
                <p class="muted">
                  {failing
                    ? `${failing.node} fails: ${failing.errors[0]?.error}`
                    : 'The task has evaluated no data for it since it started.'}
                </p>
              </div>
            )
          )}
          {on && t.script?.includes('queryProm') && <AlertingRules task={id} />}
          <Changes task={id} field={why?.series?.field} />
          {t && (
            <details class="part" open={!why}>
              <summary>Script</summary>
              <pre>{t.script}</pre>
            </details>
          )}
        </section>
      </div>
    </main>
  )
}
