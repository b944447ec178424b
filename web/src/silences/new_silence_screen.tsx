/* The screen "New silence": the form, and beside it a preview of the alerts that the silence would match. */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { askForUserName } from '../alerts/actions/acknowledge'
import { formatAlertId } from '../alerts/history_texts'
import { AlertRows } from '../alerts/list/alert_rows'
import { currentUser, deleteResource, mayRespond, request, useResponse } from '../api/client'
import { type Level, SILENCES_PATH, type Silence, type SilenceList, type SilencePreview } from '../api/types'
import { BarChart } from '../charts/bar_chart'
import { Avatar } from '../components/avatar'
import {
  Button,
  copyToClipboard,
  ErrorBanner,
  FilterInput,
  focusElement,
  KeyHint,
  LevelIcon,
  Section,
  showMessage,
  useAction,
  useTitle,
  wideScreenQuery
} from '../components/button'
import { EmptyState } from '../components/empty_state'
import { formatDuration, formatLevel, formatNumber, formatTime, now, pluralize } from '../lib/format'
import { getPreviousUrl, navigate, route } from '../lib/router'
import { useShortcuts } from '../lib/shortcuts'
import { getBrowserZone } from '../oncall/time_zone'
import { describeSilence, parseTerm, readTermsFromQuery, termsToConditions } from './conditions'
import { appendTermsToQuery, buildTermsForAlert, escapeGlob, escapeTagName, formatTerm, type Term } from './terms'

const HOUR = 3_600_000
const ASCENDING_LEVELS: Level[] = ['INFO', 'WARNING', 'CRITICAL']

/* Returns the next 08:00 in the browser's zone. */
function getNextMorning(): Date {
  const date = new Date(now())
  date.setHours(date.getHours() >= 8 ? 32 : 8, 0, 0, 0)
  return date
}

interface DurationChoice {
  label: string
  getEnd: () => Partial<Silence> & { duration?: string }
  describe: () => string
}

const describeEndIn = (ms: number) => {
  const date = new Date(now() + ms)
  const utc = date.toISOString().slice(11, 16)
  const local = formatTime(+date)
  return `Ends at ${local}${local === utc ? '' : ` (${utc} UTC)`}.`
}

const DURATION_CHOICES: DurationChoice[] = [
  { label: '30 min', getEnd: () => ({ duration: '30m' }), describe: () => describeEndIn(HOUR / 2) },
  { label: '2 h', getEnd: () => ({ duration: '2h' }), describe: () => describeEndIn(2 * HOUR) },
  {
    label: 'until 08:00',
    getEnd: () => ({ expires: getNextMorning().toISOString() }),
    describe: () => describeEndIn(+getNextMorning() - now())
  },
  { label: 'until OK', getEnd: () => ({ until: 'ok' }), describe: () => 'Each of these alerts, until it is OK again.' }
]

const quoteForShell = (text: string): string => (/^[\w./:=-]+$/.test(text) ? text : `'${text.replace(/'/g, "'\\''")}'`)

/* Returns '' if the command line cannot express the silence. */
function formatSilenceCommand(silence: Partial<Silence> & { duration?: string }): string {
  if (silence.matchers || silence.windows || !silence.duration) return ''
  const flags = [
    silence.topic && `-topic ${quoteForShell(silence.topic)}`,
    silence.event && `-event ${quoteForShell(silence.event)}`,
    ...Object.entries(silence.tags ?? {}).map(([k, v]) => `-tag ${quoteForShell(`${k}=${v}`)}`),
    ...(silence.levels ?? []).map((level) => `-level ${level}`),
    silence.comment && `-comment ${quoteForShell(silence.comment)}`
  ]
  return ['kapacitor silence add', ...flags.filter(Boolean), silence.duration].join(' ')
}

function useDebounced<T>(value: T): T {
  const [debounced, setDebounced] = useState(value)
  useEffect(() => {
    const timer = setTimeout(() => setDebounced(value), 300)
    return () => clearTimeout(timer)
  }, [JSON.stringify(value)])
  return debounced
}

/* For a single alert, two buttons choose between `alertTerms` and `widerTerm`. A phone shows the full editor only when `isExpanded`. */
function TermsField({
  terms,
  onChange,
  alertId,
  alertTerms,
  widerTerm,
  isExpanded,
  onExpand
}: {
  terms: Term[]
  onChange: (t: Term[]) => void
  alertId: string
  alertTerms: Term[]
  widerTerm: Term | undefined
  isExpanded: boolean
  onExpand: () => void
}) {
  const [text, setText] = useState('')
  const add = () => {
    const term = parseTerm(text) ?? (text.trim() ? ({ name: 'event', op: '=', value: `*${text.trim()}*` } as Term) : undefined)
    if (term) onChange([...terms, term])
    setText('')
  }
  const isSelected = (t: Term[]) => t.map(formatTerm).join() === terms.map(formatTerm).join()
  return (
    <div class="fl">
      <label for="where">Match</label>
      <div>
        {alertId && widerTerm && (
          <div class="g pick">
            <Button label={`only ${formatAlertId(alertId)}`} pressed={isSelected(alertTerms)} onClick={() => onChange(alertTerms)} />
            <Button label={`all with ${formatTerm(widerTerm)}`} pressed={isSelected([widerTerm])} onClick={() => onChange([widerTerm])} />
            {!isExpanded && <Button label="other…" onClick={onExpand} />}
          </div>
        )}
        <div class="field many" hidden={!isExpanded}>
          {terms.map((term) => (
            <button
              key={formatTerm(term)}
              type="button"
              class="chip"
              aria-label={`without ${formatTerm(term)}`}
              onClick={() => onChange(terms.filter((other) => other !== term))}
            >
              {formatTerm(term)} <span aria-hidden="true">×</span>
            </button>
          ))}
          <input
            id="where"
            value={text}
            placeholder="tag=pattern, topic=, event="
            onInput={(event) => setText(event.currentTarget.value)}
            onBlur={add}
            onKeyDown={(event) => {
              if (event.key === 'Enter' && !event.ctrlKey) {
                event.preventDefault()
                add()
              } else if (event.key === 'Backspace' && !text) onChange(terms.slice(0, -1))
            }}
          />
        </div>
        <p class="muted" hidden={!isExpanded}>
          <span class="mono">*</span> and <span class="mono">?</span> stand for any text; <span class="mono">!=</span> is “all but”,{' '}
          <span class="mono">=~</span> a regular expression.
        </p>
      </div>
    </div>
  )
}

/* Parses a period as the URL stores it: days/from/to/begin/end. Returns undefined if it has neither daily hours nor an end. */
function parseCustomPeriod(period: string): Partial<Silence> | undefined {
  const [days, from, to, begin, end] = period.split('/')
  const bounds = { ...(begin ? { starts: new Date(begin).toISOString() } : {}), ...(end ? { expires: new Date(end).toISOString() } : {}) }
  if (from && to) return { windows: [{ ...(days ? { days } : {}), from, to }], zone: getBrowserZone(), ...bounds }
  return end ? bounds : undefined
}

const PERIOD_FIELDS: [string, string, 'time' | 'datetime-local'][] = [
  ['from', 'from', 'time'],
  ['to', 'to', 'time'],
  ['begins', 'begin', 'datetime-local'],
  ['ends', 'end', 'datetime-local']
]

/* Renders the fields for a silence that begins later, or that recurs between two times of day. */
function CustomPeriodFields({ period, onChange }: { period: string; onChange: (period: string) => void }) {
  const [initial] = useState(period.split('/'))
  return (
    <form
      class="g other"
      onInput={(event) => onChange([...new FormData(event.currentTarget).values()].join('/'))}
      onSubmit={(event) => event.preventDefault()}
    >
      <label>
        On days <input class="field" name="days" placeholder="mon-fri" size={8} defaultValue={initial[0]} />
      </label>
      {PERIOD_FIELDS.map(([label, name, type], i) => (
        <label key={name}>
          {label} <input class="field" name={name} type={type} defaultValue={initial[i + 1]} />
        </label>
      ))}
    </form>
  )
}

/* Reads the terms of a link that was made for Alertmanager, such as #/silences/new?filter={alertname="Down", job=~"db.*"}. */
function readAlertmanagerFilter(hash: string): Term[] {
  const filter = new URLSearchParams(hash.slice(hash.indexOf('?'))).get('filter') ?? ''
  const matchers = [...filter.matchAll(/([^\s{,=!]+)\s*(=~|!~|!=|=)\s*(?:"((?:\\.|[^"\\])*)"|([^,}]*))/g)]
  return matchers.map(([, label = '', op = '=', quoted, bare = '']) => {
    const value = quoted?.replace(/\\(["\\])/g, '$1') ?? bare.trim()
    return {
      name: label === 'alertname' ? 'task' : escapeTagName(label),
      op: op as Term['op'],
      value: op[1] === '~' ? value : escapeGlob(value)
    }
  })
}

export function NewSilenceScreen() {
  const { query } = route.use()
  const alertId = query.get('about') ?? ''
  const alertTopic = query.get('from') ?? ''
  const widerTerm = parseTerm(query.get('wider') ?? '')
  const [terms, setTerms] = useState<Term[]>(() => [...readTermsFromQuery(query), ...readAlertmanagerFilter(location.hash)])
  const [levels, setLevels] = useState<Level[]>(() =>
    ASCENDING_LEVELS.filter((level) => !query.has('level') || query.get('level')?.toUpperCase().split(',').includes(level))
  )
  const [period, setPeriod] = useState(query.get('for') ?? '2 h')
  const [isExpanded, setExpanded] = useState(!alertId || wideScreenQuery.matches)
  const [comment, setComment] = useState(query.get('why') ?? '')
  const [runAction, error] = useAction()
  const choice = DURATION_CHOICES.find((option) => option.label === period)
  const customPeriod = choice ? undefined : parseCustomPeriod(period)
  const conditions = { ...termsToConditions(terms), ...(levels.length < 3 ? { levels } : {}) }
  const previewed = useDebounced(terms.length ? conditions : undefined)
  const response = useResponse<SilencePreview>(previewed ? '/alerts/silences?preview=true' : '', 'alerts silences', 30_000, previewed)
  const preview = response.value
  const silence = { ...conditions, ...(comment ? { comment } : {}), ...(choice ? choice.getEnd() : customPeriod) }
  const command = formatSilenceCommand(silence)
  const canSave = terms.length > 0 && levels.length > 0 && !!(choice || customPeriod)
  useTitle('New silence')
  // Focus the first empty field, except in the short form on a phone, which the keyboard would cover.
  useLayoutEffect(() => focusElement(isExpanded ? document.getElementById(terms.length ? 'why' : 'where') : null), [])

  // The browser chooses the ID, so that saving again after a lost response creates no second silence, even on another member.
  const [id, setId] = useState(query.get('as') ?? '')
  const saveDraftInUrl = (silenceId = '') => {
    const draft = new URLSearchParams()
    appendTermsToQuery(draft, terms)
    if (levels.length < 3) draft.set('level', levels.join(',').toLowerCase())
    if (period !== '2 h') draft.set('for', period)
    if (comment) draft.set('why', comment)
    if (alertId) draft.set('about', alertId)
    if (alertTopic) draft.set('from', alertTopic)
    if (widerTerm) draft.set('wider', formatTerm(widerTerm))
    if (silenceId) draft.set('as', silenceId)
    navigate(`/silences/new?${draft}`, true)
  }
  useEffect(() => saveDraftInUrl(id), [terms, levels, period, comment, id])

  const save = () =>
    canSave &&
    runAction(async () => {
      const author = currentUser.value?.['signed-in'] ? undefined : await askForUserName()
      const silenceId = id || crypto.getRandomValues(new Uint32Array(4)).join('-')
      setId(silenceId)
      const created = await request<Silence>('POST', '/alerts/silences', { ...silence, id: silenceId, ...(author ? { author } : {}) })
      saveDraftInUrl()
      navigate('/silences')
      showMessage(`${describeSilence(created)} is silenced.`, () => deleteResource(`/alerts/silences/${created.id}`))
    })
  const goBack = () => (getPreviousUrl() ? history.back() : navigate('/'))
  useShortcuts({ Escape: goBack, 'Ctrl Enter': save })
  const hits = preview ? pluralize(preview.hits, 'alert') : ''
  const suppressed = preview?.['kept-back']

  return (
    <main class="split even">
      <section class="pane" aria-label="Matching alerts">
        <div class="verdict" aria-live="polite">
          <h1>
            {!terms.length
              ? 'Choose the alerts to silence'
              : preview
                ? `${pluralize(preview.hits, 'open alert')} would be silenced`
                : 'Searching for matching alerts'}
          </h1>
        </div>
        <ErrorBanner error={response.error} />
        {preview && preview.hits > 0 && (
          <Section title="Matching alerts" count={preview.hits} columns={['Open for', 'Status']}>
            <AlertRows withSparkline rows={preview.events} />
          </Section>
        )}
        {preview && preview.loud > 0 && (
          <Section title="Not silenced because of their level" count={preview.loud} columns={['Open for', 'Status']}>
            <AlertRows withSparkline rows={preview['loud-events']} />
          </Section>
        )}
        <div class="desk">
          {suppressed && (
            <Section
              title="In the last 24 h it would have suppressed"
              note={
                !suppressed.count
                  ? 'nothing'
                  : `${pluralize(suppressed.count, 'notification')}, ${suppressed.levels.CRITICAL ? `${formatNumber(suppressed.levels.CRITICAL)} of them` : 'none of them'} critical`
              }
            >
              {suppressed.count > 0 && (
                <div class="pad">
                  <BarChart
                    values={suppressed['half-hours']}
                    label="Notifications in each half hour of the last day"
                    wide
                    level={[...ASCENDING_LEVELS].reverse().find((level) => suppressed.levels[level as 'INFO'])}
                  />
                  <p class="axis">
                    {[24, 18, 12, 6].map((h) => (
                      <span key={h}>{formatTime(now() - h * HOUR)}</span>
                    ))}
                    <span>now</span>
                  </p>
                  <table class="plain">
                    {suppressed.alerts.slice(0, 8).map((alert) => (
                      <tr key={alert.topic + alert.id}>
                        <td class="msg">{formatAlertId(alert.id)}</td>
                        <td class="msg">{alert.message}</td>
                        <td class="r">{pluralize(alert.count, 'time')}</td>
                      </tr>
                    ))}
                  </table>
                </div>
              )}
            </Section>
          )}
          {preview && <Section title="Not touched" note={`${pluralize(preview.others, 'alert')} elsewhere, including silenced ones`} />}
        </div>
      </section>
      <section class="pane" aria-label="The silence">
        <div class="pad">
          <h2 class="big">New silence</h2>
        </div>
        <TermsField
          terms={terms}
          onChange={setTerms}
          alertId={alertId}
          alertTerms={buildTermsForAlert(alertTopic, alertId)}
          widerTerm={widerTerm}
          isExpanded={isExpanded}
          onExpand={() => setExpanded(true)}
        />
        <div class="fl" hidden={!isExpanded}>
          <span id="levels">Levels</span>
          <div>
            <div class="g" role="group" aria-labelledby="levels">
              {ASCENDING_LEVELS.map((level) => (
                <Button
                  key={level}
                  pressed={levels.includes(level)}
                  onClick={() => setLevels(ASCENDING_LEVELS.filter((other) => (other === level) !== levels.includes(other)))}
                  label={
                    <>
                      <LevelIcon level={level} size={13} decorative /> {formatLevel(level)}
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
              {DURATION_CHOICES.map((option) => (
                <Button key={option.label} label={option.label} pressed={option === choice} onClick={() => setPeriod(option.label)} />
              ))}
              <Button label="other…" pressed={!choice} onClick={() => setPeriod('')} />
            </div>
            {choice ? <p class="muted">{choice.describe()}</p> : <CustomPeriodFields period={period} onChange={setPeriod} />}
          </div>
        </div>
        <div class="fl">
          <label for="why">Reason</label>
          <div>
            <input id="why" class="field" value={comment} onInput={(event) => setComment(event.currentTarget.value)} />
            <p class="muted">Everybody sees this, together with your name.</p>
          </div>
        </div>
        <ErrorBanner error={error} title="Not silenced." />
        <div class="fl">
          <span />
          <div class="acts do">
            <button type="button" class="b main" disabled={!canSave || !mayRespond()} onClick={save}>
              <span>
                Silence {hits}{' '}
                <span class="desk">{choice && (choice.label.startsWith('until') ? choice.label : `for ${choice.label}`)}</span>
              </span>
              <KeyHint name="Ctrl" />
              <KeyHint name="Enter" />
            </button>
            <button type="button" class="b" onClick={goBack}>
              Cancel <KeyHint name="Esc" />
            </button>
          </div>
        </div>
        {command && (
          <div class="part desk">
            <h2>
              The same as a command{' '}
              <button type="button" class="text" onClick={() => copyToClipboard(command, 'The command')}>
                Copy
              </button>
            </h2>
            <pre>{command}</pre>
          </div>
        )}
        <ActiveSilences />
      </section>
    </main>
  )
}

/* Lists the silences that are in effect, so that the user does not create one twice. */
function ActiveSilences() {
  const active =
    useResponse<SilenceList>(SILENCES_PATH, 'silences alerts').value?.silences.filter((silence) => silence.state === 'holds') ?? []
  if (!active.length) return null
  return (
    <div class="part">
      <h2>Active silences</h2>
      <table class="hold">
        <tbody>
          {active.slice(0, 10).map((silence) => (
            <tr key={silence.id}>
              <td class="mono">{describeSilence(silence)}</td>
              <td class="r">{formatNumber(silence.hits ?? 0)}</td>
              <td>{describePeriod(silence)}</td>
              <td class="muted msg">{silence.comment}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

const WEEKDAYS = 'mon,tue,wed,thu,fri,sat,sun'

/* Shortens consecutive days, as in "mon-fri". */
const formatDays = (days = 'each day'): string =>
  days.length > 7 && WEEKDAYS.includes(days) ? `${days.slice(0, 3)}-${days.slice(-3)}` : days

function describePeriod(silence: Silence): string {
  const end = silence.until ? 'until OK' : silence.expires ? `until ${formatTime(silence.expires)}` : 'until it is ended'
  const zone = silence.zone && silence.zone !== getBrowserZone() ? ` (${silence.zone})` : ''
  const from = Date.parse(silence.starts ?? '') > now() ? [`from ${formatTime(silence.starts)}`] : []
  return [...(silence.windows ?? []).map((w) => `${formatDays(w.days)} ${w.from} to ${w.to}${zone}`), ...from, end].join(', ')
}

export function SilencesScreen() {
  const filter = route.use().query.get('filter') ?? ''
  const [limit, setLimit] = useState(100)
  const response = useResponse<SilenceList>(`/alerts/silences?${new URLSearchParams({ limit: `${limit}`, filter })}`, 'silences alerts')
  const [runAction, error] = useAction()
  const lastList = useRef<SilenceList | undefined>(undefined) // The previous list stays visible while the next one loads.
  lastList.current = response.value ?? lastList.current
  const { silences: all = [], total = 0, hits = 0, 'acknowledged-hits': acknowledged = 0 } = lastList.current ?? {}
  useTitle('Silences')
  const extend = (silence: Silence) => {
    const { hits: _, state: __, ...rest } = silence
    const from = Math.max(now(), Date.parse(silence.expires ?? ''))
    return request('POST', '/alerts/silences', { ...rest, expires: new Date(from + 2 * HOUR).toISOString() })
  }
  const end = async (silence: Silence) => {
    await deleteResource(`/alerts/silences/${silence.id}`)
    const { hits: _, state: __, ...rest } = silence
    showMessage(`The silence for ${describeSilence(silence)} has ended.`, () => request('POST', '/alerts/silences', rest))
  }
  return (
    <main>
      <div class="verdict">
        <h1>
          {!lastList.current
            ? 'Silences'
            : filter
              ? pluralize(total, 'silence')
              : total
                ? `${pluralize(total, 'silence')} ${total === 1 ? 'matches' : 'match'} ${pluralize(hits, 'open alert')}`
                : 'Nothing is silenced'}
        </h1>
        {(total > 10 || filter) && <FilterInput value={filter} />}
        {mayRespond() && <Button primary shortcut="n" label="New silence" onClick={() => navigate('/silences/new')} />}
        {acknowledged > 0 && !filter && (
          <p class="muted under">The list of alerts shows {formatNumber(acknowledged)} of them as acknowledged.</p>
        )}
      </div>
      <ErrorBanner error={error ?? response.error} />
      {lastList.current && !total && !filter && (
        <EmptyState icon="Silences">
          A silence stops the notifications of matching alerts for a time, for example during maintenance.
        </EmptyState>
      )}
      {total > all.length && <p class="pad muted">Showing the {formatNumber(all.length)} that end first.</p>}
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
            {all.map((silence) => (
              <tr key={silence.id}>
                <td class="mono">
                  {describeSilence(silence)}{' '}
                  {silence.levels && silence.levels.length < 3 && <span class="muted">{silence.levels.map(formatLevel).join(', ')}</span>}
                </td>
                <td class="desk">{formatNumber(silence.hits ?? 0)}</td>
                <td>
                  {describePeriod(silence)}
                  {silence.state === 'pending' && <span class="muted"> (not active now)</span>}
                  {silence.expires && Date.parse(silence.expires) - now() < HOUR / 4 && (
                    <b> ends in {formatDuration(Date.parse(silence.expires) - now())}</b>
                  )}
                  <p class="phone muted">{[silence.author, silence.comment].filter(Boolean).join(': ')}</p>
                </td>
                <td class="desk msg">{silence.comment}</td>
                <td class="desk msg">
                  {silence.author && <Avatar name={silence.author} />}
                  {silence.author}
                </td>
                <td class="r">
                  {mayRespond() && (
                    <span class="g">
                      {silence.expires && !silence.until && (
                        <Button label="Extend by 2 h" onClick={() => runAction(() => extend(silence))} />
                      )}
                      <Button label="End it" onClick={() => runAction(() => end(silence))} />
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
          <Button label="Show more" onClick={() => setLimit(1000)} />
        </p>
      )}
    </main>
  )
}
