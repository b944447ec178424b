/* What will this silence hit? The list on the left follows the form. */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { myName } from '../alerts/actions/acknowledge'
import { nameId } from '../alerts/history_texts'
import { Rows } from '../alerts/list/alert_rows'
import { call, drop, mayRespond, me, useAnswer } from '../api/client'
import { type Level, type Preview, SILENCES, type Silence, type SilenceList } from '../api/types'
import { Bars } from '../charts/bar_chart'
import { Avatar } from '../components/avatar'
import { Button, copy, Key, Mark, moveFocus, Narrow, Refusal, Section, say, useAction, useTitle, wide } from '../components/button'
import { Empty } from '../components/empty_state'
import { clock, count, now, number, span, title } from '../lib/format'
import { cameFrom, go, place } from '../lib/router'
import { useKeys } from '../lib/shortcuts'
import { findOwnZone } from '../oncall/time_zone'
import { conditions, describe, parse, termsIn } from './conditions'
import { addTo, literal, show, type Term, tagName, termsOfOne } from './terms'

const HOUR = 3_600_000
const LEVELS: Level[] = ['INFO', 'WARNING', 'CRITICAL']

/* The next eight o'clock, when others come. */
function morning(): Date {
  const at = new Date(now())
  at.setHours(at.getHours() >= 8 ? 32 : 8, 0, 0, 0)
  return at
}

interface Choice {
  label: string
  until: () => Partial<Silence> & { duration?: string }
  text: () => string
}

const inTime = (ms: number) => {
  const at = new Date(now() + ms)
  const utc = at.toISOString().slice(11, 16)
  const here = clock(+at)
  return `Ends at ${here}${here === utc ? '' : ` (${utc} UTC)`}.`
}

const CHOICES: Choice[] = [
  { label: '30 min', until: () => ({ duration: '30m' }), text: () => inTime(HOUR / 2) },
  { label: '2 h', until: () => ({ duration: '2h' }), text: () => inTime(2 * HOUR) },
  { label: 'until 08:00', until: () => ({ expires: morning().toISOString() }), text: () => inTime(+morning() - now()) },
  { label: 'until OK', until: () => ({ until: 'ok' }), text: () => 'Each of these alerts, until it is OK again.' }
]

const quote = (text: string): string => (/^[\w./:=-]+$/.test(text) ? text : `'${text.replace(/'/g, "'\\''")}'`)

/* As kapacitor knows it; nothing where it does not. */
function command(s: Partial<Silence> & { duration?: string }): string {
  if (s.matchers || s.windows || !s.duration) return ''
  const flags = [
    s.topic && `-topic ${quote(s.topic)}`,
    s.event && `-event ${quote(s.event)}`,
    ...Object.entries(s.tags ?? {}).map(([k, v]) => `-tag ${quote(`${k}=${v}`)}`),
    ...(s.levels ?? []).map((l) => `-level ${l}`),
    s.comment && `-comment ${quote(s.comment)}`
  ]
  return ['kapacitor silence add', ...flags.filter(Boolean), s.duration].join(' ')
}

function useLater<T>(value: T): T {
  const [later, setLater] = useState(value)
  useEffect(() => {
    const timer = setTimeout(() => setLater(value), 300)
    return () => clearTimeout(timer)
  }, [JSON.stringify(value)])
  return later
}

/* On a phone one of two choices is enough for most; `finer`: all that there is. */
function Where({
  terms,
  set,
  about,
  only,
  wider,
  finer,
  more
}: {
  terms: Term[]
  set: (t: Term[]) => void
  about: string
  only: Term[]
  wider: Term | undefined
  finer: boolean
  more: () => void
}) {
  const [text, setText] = useState('')
  const add = () => {
    const t = parse(text) ?? (text.trim() ? ({ name: 'event', op: '=', value: `*${text.trim()}*` } as Term) : undefined)
    if (t) set([...terms, t])
    setText('')
  }
  const is = (t: Term[]) => t.map(show).join() === terms.map(show).join()
  return (
    <div class="fl">
      <label for="where">Match</label>
      <div>
        {about && wider && (
          <div class="g pick">
            <Button label={`only ${nameId(about)}`} on={is(only)} act={() => set(only)} />
            <Button label={`all with ${show(wider)}`} on={is([wider])} act={() => set([wider])} />
            {!finer && <Button label="other…" act={more} />}
          </div>
        )}
        <div class="field many" hidden={!finer}>
          {terms.map((t) => (
            <button
              key={show(t)}
              type="button"
              class="chip"
              aria-label={`without ${show(t)}`}
              onClick={() => set(terms.filter((o) => o !== t))}
            >
              {show(t)} <span aria-hidden="true">×</span>
            </button>
          ))}
          <input
            id="where"
            value={text}
            placeholder="tag=pattern, topic=, event="
            onInput={(e) => setText(e.currentTarget.value)}
            onBlur={add}
            onKeyDown={(e) => {
              if (e.key === 'Enter' && !e.ctrlKey) {
                e.preventDefault()
                add()
              } else if (e.key === 'Backspace' && !text) set(terms.slice(0, -1))
            }}
          />
        </div>
        <p class="muted" hidden={!finer}>
          <span class="mono">*</span> and <span class="mono">?</span> stand for any text; <span class="mono">!=</span> is “all but”,{' '}
          <span class="mono">=~</span> a regular expression.
        </p>
      </div>
    </div>
  )
}

/* As the address has it: days/from/to/begin/end. Nothing: it does not say when. */
function between(when: string): Partial<Silence> | undefined {
  const [days, from, to, begin, end] = when.split('/')
  const ends = { ...(begin ? { starts: new Date(begin).toISOString() } : {}), ...(end ? { expires: new Date(end).toISOString() } : {}) }
  if (from && to) return { windows: [{ ...(days ? { days } : {}), from, to }], zone: findOwnZone(), ...ends }
  return end ? ends : undefined
}

const FIELDS: [string, string, 'time' | 'datetime-local'][] = [
  ['from', 'from', 'time'],
  ['to', 'to', 'time'],
  ['begins', 'begin', 'datetime-local'],
  ['ends', 'end', 'datetime-local']
]

/* Later, or again and again between two times of day. */
function Windows({ when, set }: { when: string; set: (when: string) => void }) {
  const [first] = useState(when.split('/'))
  return (
    <form class="g other" onInput={(e) => set([...new FormData(e.currentTarget).values()].join('/'))} onSubmit={(e) => e.preventDefault()}>
      <label>
        On days <input class="field" name="days" placeholder="mon-fri" size={8} defaultValue={first[0]} />
      </label>
      {FIELDS.map(([label, name, type], i) => (
        <label key={name}>
          {label} <input class="field" name={name} type={type} defaultValue={first[i + 1]} />
        </label>
      ))}
    </form>
  )
}

/* The terms of Alertmanager's address, #/silences/new?filter={alertname="Down", job=~"db.*"} */
function readFilter(hash: string): Term[] {
  const filter = new URLSearchParams(hash.slice(hash.indexOf('?'))).get('filter') ?? ''
  const matchers = [...filter.matchAll(/([^\s{,=!]+)\s*(=~|!~|!=|=)\s*(?:"((?:\\.|[^"\\])*)"|([^,}]*))/g)]
  return matchers.map(([, label = '', op = '=', quoted, bare = '']) => {
    const value = quoted?.replace(/\\(["\\])/g, '$1') ?? bare.trim()
    return { name: label === 'alertname' ? 'task' : tagName(label), op: op as Term['op'], value: op[1] === '~' ? value : literal(value) }
  })
}

export function NewSilence() {
  const { query } = place.use()
  const about = query.get('about') ?? ''
  const from = query.get('from') ?? ''
  const wider = parse(query.get('wider') ?? '')
  const [terms, setTerms] = useState<Term[]>(() => [...termsIn(query), ...readFilter(location.hash)])
  const [levels, setLevels] = useState<Level[]>(() =>
    LEVELS.filter((l) => !query.has('level') || query.get('level')?.toUpperCase().split(',').includes(l))
  )
  const [when, setWhen] = useState(query.get('for') ?? '2 h')
  const [finer, setFiner] = useState(!about || wide.matches)
  const [comment, setComment] = useState(query.get('why') ?? '')
  const [act, error] = useAction()
  const choice = CHOICES.find((c) => c.label === when)
  const other = choice ? undefined : between(when)
  const what = { ...conditions(terms), ...(levels.length < 3 ? { levels } : {}) }
  const asked = useLater(terms.length ? what : undefined)
  const preview = useAnswer<Preview>(asked ? '/alerts/silences?preview=true' : '', 'alerts silences', 30_000, asked)
  const p = preview.value
  const whole = { ...what, ...(comment ? { comment } : {}), ...(choice ? choice.until() : other) }
  const line = command(whole)
  const possible = terms.length > 0 && levels.length > 0 && !!(choice || other)
  useTitle('New silence')
  // The first empty field. On a phone, the keyboard would cover the form of an alert, which needs no typing.
  useLayoutEffect(() => moveFocus(finer ? document.getElementById(terms.length ? 'why' : 'where') : null), [])

  // Saved again, here or at another member, as no answer came, it is the same silence.
  const [id, setId] = useState(query.get('as') ?? '')
  const stay = (as = '') => {
    const q = new URLSearchParams()
    addTo(q, terms)
    if (levels.length < 3) q.set('level', levels.join(',').toLowerCase())
    if (when !== '2 h') q.set('for', when)
    if (comment) q.set('why', comment)
    if (about) q.set('about', about)
    if (from) q.set('from', from)
    if (wider) q.set('wider', show(wider))
    if (as) q.set('as', as)
    go(`/silences/new?${q}`, true)
  }
  useEffect(() => stay(id), [terms, levels, when, comment, id])

  const save = () =>
    possible &&
    act(async () => {
      const author = me.value?.['signed-in'] ? undefined : await myName()
      const as = id || crypto.getRandomValues(new Uint32Array(4)).join('-')
      setId(as)
      const made = await call<Silence>('POST', '/alerts/silences', { ...whole, id: as, ...(author ? { author } : {}) })
      stay()
      go('/silences')
      say(`${describe(made)} is silenced.`, () => drop(`/alerts/silences/${made.id}`))
    })
  const back = () => (cameFrom() ? history.back() : go('/'))
  useKeys({ Escape: back, 'Ctrl Enter': save })
  const hits = p ? count(p.hits, 'alert') : ''
  const kept = p?.['kept-back']

  return (
    <main class="split even">
      <section class="pane" aria-label="Matching alerts">
        <div class="verdict" aria-live="polite">
          <h1>
            {!terms.length
              ? 'Choose the alerts to silence'
              : p
                ? `${count(p.hits, 'open alert')} would be silenced`
                : 'Searching for matching alerts'}
          </h1>
        </div>
        <Refusal error={preview.error} />
        {p && p.hits > 0 && (
          <Section name="Matching alerts" n={p.hits} cols={['Open for', 'Status']}>
            <Rows plot rows={p.events} />
          </Section>
        )}
        {p && p.loud > 0 && (
          <Section name="Not silenced because of their level" n={p.loud} cols={['Open for', 'Status']}>
            <Rows plot rows={p['loud-events']} />
          </Section>
        )}
        <div class="desk">
          {kept && (
            <Section
              name="In the last 24 h it would have suppressed"
              more={
                !kept.count
                  ? 'nothing'
                  : `${count(kept.count, 'notification')}, ${kept.levels.CRITICAL ? `${number(kept.levels.CRITICAL)} of them` : 'none of them'} critical`
              }
            >
              {kept.count > 0 && (
                <div class="pad">
                  <Bars
                    values={kept['half-hours']}
                    label="Notifications in each half hour of the last day"
                    wide
                    level={[...LEVELS].reverse().find((l) => kept.levels[l as 'INFO'])}
                  />
                  <p class="axis">
                    {[24, 18, 12, 6].map((h) => (
                      <span key={h}>{clock(now() - h * HOUR)}</span>
                    ))}
                    <span>now</span>
                  </p>
                  <table class="plain">
                    {kept.alerts.slice(0, 8).map((a) => (
                      <tr key={a.topic + a.id}>
                        <td class="msg">{nameId(a.id)}</td>
                        <td class="msg">{a.message}</td>
                        <td class="r">{count(a.count, 'time')}</td>
                      </tr>
                    ))}
                  </table>
                </div>
              )}
            </Section>
          )}
          {p && <Section name="Not touched" more={`${count(p.others, 'alert')} elsewhere, including silenced ones`} />}
        </div>
      </section>
      <section class="pane" aria-label="The silence">
        <div class="pad">
          <h2 class="big">New silence</h2>
        </div>
        <Where
          terms={terms}
          set={setTerms}
          about={about}
          only={termsOfOne(from, about)}
          wider={wider}
          finer={finer}
          more={() => setFiner(true)}
        />
        <div class="fl" hidden={!finer}>
          <span id="levels">Levels</span>
          <div>
            <div class="g" role="group" aria-labelledby="levels">
              {LEVELS.map((l) => (
                <Button
                  key={l}
                  on={levels.includes(l)}
                  act={() => setLevels(LEVELS.filter((o) => (o === l) !== levels.includes(o)))}
                  label={
                    <>
                      <Mark level={l} size={13} plain /> {title(l)}
                    </>
                  }
                />
              ))}
            </div>
            {!levels.includes('CRITICAL') && <p class="muted">Critical alerts are still sent.</p>}
          </div>
        </div>
        <div class="fl">
          <span id="for">Duration</span>
          <div>
            <div class="g pick" role="group" aria-labelledby="for">
              {CHOICES.map((c) => (
                <Button key={c.label} label={c.label} on={c === choice} act={() => setWhen(c.label)} />
              ))}
              <Button label="other…" on={!choice} act={() => setWhen('')} />
            </div>
            {choice ? <p class="muted">{choice.text()}</p> : <Windows when={when} set={setWhen} />}
          </div>
        </div>
        <div class="fl">
          <label for="why">Reason</label>
          <div>
            <input id="why" class="field" value={comment} onInput={(e) => setComment(e.currentTarget.value)} />
            <p class="muted">Everybody sees this, together with your name.</p>
          </div>
        </div>
        <Refusal error={error} what="Not silenced." />
        <div class="fl">
          <span />
          <div class="acts do">
            <button type="button" class="b main" disabled={!possible || !mayRespond()} onClick={save}>
              <span>
                Silence {hits}{' '}
                <span class="desk">{choice && (choice.label.startsWith('until') ? choice.label : `for ${choice.label}`)}</span>
              </span>
              <Key name="Ctrl" />
              <Key name="Enter" />
            </button>
            <button type="button" class="b" onClick={back}>
              Cancel <Key name="Esc" />
            </button>
          </div>
        </div>
        {line && (
          <div class="part desk">
            <h2>
              The same as a command{' '}
              <button type="button" class="text" onClick={() => copy(line, 'The command')}>
                Copy
              </button>
            </h2>
            <pre>{line}</pre>
          </div>
        )}
        <Holding />
      </section>
    </main>
  )
}

/* What is kept quiet already. */
function Holding() {
  const here = useAnswer<SilenceList>(SILENCES, 'silences alerts').value?.silences.filter((s) => s.state === 'holds') ?? []
  if (!here.length) return null
  return (
    <div class="part">
      <h2>Active silences</h2>
      <table class="hold">
        <tbody>
          {here.slice(0, 10).map((s) => (
            <tr key={s.id}>
              <td class="mono">{describe(s)}</td>
              <td class="r">{number(s.hits ?? 0)}</td>
              <td>{until(s)}</td>
              <td class="muted msg">{s.comment}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

const WEEK = 'mon,tue,wed,thu,fri,sat,sun'

/* "mon-fri" */
const daysOf = (days = 'each day'): string => (days.length > 7 && WEEK.includes(days) ? `${days.slice(0, 3)}-${days.slice(-3)}` : days)

function until(s: Silence): string {
  const end = s.until ? 'until OK' : s.expires ? `until ${clock(s.expires)}` : 'until it is ended'
  const zone = s.zone && s.zone !== findOwnZone() ? ` (${s.zone})` : ''
  const from = Date.parse(s.starts ?? '') > now() ? [`from ${clock(s.starts)}`] : []
  return [...(s.windows ?? []).map((w) => `${daysOf(w.days)} ${w.from} to ${w.to}${zone}`), ...from, end].join(', ')
}

export function Silences() {
  const filter = place.use().query.get('filter') ?? ''
  const [limit, setLimit] = useState(100)
  const answer = useAnswer<SilenceList>(`/alerts/silences?${new URLSearchParams({ limit: `${limit}`, filter })}`, 'silences alerts')
  const [act, error] = useAction()
  const last = useRef<SilenceList | undefined>(undefined) // until the next answer is here
  last.current = answer.value ?? last.current
  const { silences: all = [], total = 0, hits = 0, 'acknowledged-hits': acknowledged = 0 } = last.current ?? {}
  useTitle('Silences')
  const more = (s: Silence) => {
    const { hits: _, state: __, ...rest } = s
    const from = Math.max(now(), Date.parse(s.expires ?? ''))
    return call('POST', '/alerts/silences', { ...rest, expires: new Date(from + 2 * HOUR).toISOString() })
  }
  const end = async (s: Silence) => {
    await drop(`/alerts/silences/${s.id}`)
    const { hits: _, state: __, ...rest } = s
    say(`The silence for ${describe(s)} has ended.`, () => call('POST', '/alerts/silences', rest))
  }
  return (
    <main>
      <div class="verdict">
        <h1>
          {!last.current
            ? 'Silences'
            : filter
              ? count(total, 'silence')
              : total
                ? `${count(total, 'silence')} ${total === 1 ? 'matches' : 'match'} ${count(hits, 'open alert')}`
                : 'Nothing is silenced'}
        </h1>
        {(total > 10 || filter) && <Narrow value={filter} />}
        {mayRespond() && <Button main hint="n" label="New silence" act={() => go('/silences/new')} />}
        {acknowledged > 0 && !filter && <p class="muted under">The list of alerts shows {number(acknowledged)} of them as acknowledged.</p>}
      </div>
      <Refusal error={error ?? answer.error} />
      {last.current && !total && !filter && (
        <Empty icon="Silences">A silence stops the notifications of matching alerts for a time, for example during maintenance.</Empty>
      )}
      {total > all.length && <p class="pad muted">Showing the {number(all.length)} that end first.</p>}
      {all.length > 0 && (
        <table class="wide-rows look-at">
          <thead>
            <tr>
              <th>Matches</th>
              <th class="desk">Open alerts</th>
              <th>Active</th>
              <th class="desk">Reason</th>
              <th class="desk">Created by</th>
              <th>
                <span class="sr">Actions</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {all.map((s) => (
              <tr key={s.id}>
                <td class="mono">
                  {describe(s)} {s.levels && s.levels.length < 3 && <span class="muted">{s.levels.map(title).join(', ')}</span>}
                </td>
                <td class="desk">{number(s.hits ?? 0)}</td>
                <td>
                  {until(s)}
                  {s.state === 'pending' && <span class="muted"> (not active now)</span>}
                  {s.expires && Date.parse(s.expires) - now() < HOUR / 4 && <b> ends in {span(Date.parse(s.expires) - now())}</b>}
                  <p class="phone muted">{[s.author, s.comment].filter(Boolean).join(': ')}</p>
                </td>
                <td class="desk msg">{s.comment}</td>
                <td class="desk msg">
                  {s.author && <Avatar name={s.author} />}
                  {s.author}
                </td>
                <td class="r">
                  {mayRespond() && (
                    <span class="g">
                      {s.expires && !s.until && <Button label="Extend by 2 h" act={() => act(() => more(s))} />}
                      <Button label="End it" act={() => act(() => end(s))} />
                    </span>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {total > all.length && limit < 1000 && (
        <p class="pad">
          <Button label="Show more" act={() => setLimit(1000)} />
        </p>
      )}
    </main>
  )
}
