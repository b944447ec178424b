/* The screen "New silence": the form, and beside it a preview of the alerts that the silence would match. */

import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { askForUserName } from '../account/author'
import { formatAlertName } from '../alerts/history_texts'
import { AlertRows } from '../alerts/list/alert_rows'
import { deleteResource, request } from '../api/client'
import { currentUser, mayRespond } from '../api/session'
import { type Level, SILENCES_PATH, type Silence, type SilenceList, type SilencePreview } from '../api/types'
import { useAction } from '../api/use_action'
import { useResponse } from '../api/use_response'
import { BarChart } from '../charts/bar_chart'
import { ErrorBanner } from '../components/banners'
import { Button, KeyHint } from '../components/button'
import { LevelIcon } from '../components/level_icon'
import { useTitle } from '../components/page_title'
import { Section } from '../components/section'
import { showMessage } from '../components/toast'
import { confirmPageEffects } from '../handlers/page_effects'
import { copyToClipboard } from '../lib/clipboard'
import { formatLevel, formatNumber, formatTime, HOUR, now, pluralize } from '../lib/format'
import { getPreviousUrl, navigate, route } from '../lib/router'
import { useShortcuts } from '../lib/shortcuts'
import { useDebounced } from '../lib/use_debounced'
import { focusElement, wideScreenQuery } from '../lib/viewport'
import { formatSilenceCommand } from './command'
import { describeSilence, readFilterFromUrl } from './conditions'
import { MissedRules } from './missed_rules'
import { CustomPeriodFields, DURATION_CHOICES, describeNewSilence, describePeriod, parseCustomPeriod } from './period'
import { ASCENDING_LEVELS } from './terms'
import { TermsField } from './terms_field'

/* These parameters are set if the user came from certain alerts. See getNewSilenceUrl(). */
const ORIGIN_PARAMETERS = ['from', 'about', 'called', 'wider']

export function NewSilenceScreen() {
  const { query } = route.use()
  const topics = query.getAll('from')
  const alerts = query.getAll('about').map((event, i) => ({ topic: topics[i] ?? '', event }))
  const alertNames =
    alerts.length > 1 ? `these ${pluralize(alerts.length, 'alert')}` : formatAlertName(alerts[0]?.event ?? '', query.get('called') ?? '')
  const [filter, setFilter] = useState(() => readFilterFromUrl(query, location.hash))
  const terms = filter.trim()
  const hasSelection = !!terms || alerts.length > 0
  const [levels, setLevels] = useState<Level[]>(() =>
    ASCENDING_LEVELS.filter((level) => !query.has('level') || query.get('level')?.toUpperCase().split(',').includes(level))
  )
  const [period, setPeriod] = useState(query.get('for') ?? '2 h')
  const [isExpanded, setExpanded] = useState(!alerts.length || wideScreenQuery.matches)
  const [comment, setComment] = useState(query.get('why') ?? '')
  const [runAction, error] = useAction()
  const durationChoice = DURATION_CHOICES.find((option) => option.label === period)
  const timing = durationChoice?.getEnd() ?? parseCustomPeriod(period)
  const periodProblem = typeof timing === 'string' && timing
  const conditions = { ...(terms ? { filter: terms } : { alerts }), ...(levels.length < 3 ? { levels } : {}) }
  const previewedConditions = useDebounced(hasSelection ? conditions : undefined)
  const response = useResponse<SilencePreview>(
    previewedConditions ? '/alerts/silences?preview=true' : '',
    'alerts silences',
    30_000,
    previewedConditions
  )
  const preview = response.value
  const periodAndReason = { ...(comment ? { comment } : {}), ...(typeof timing === 'string' ? {} : timing) }
  const silence = { ...conditions, ...periodAndReason }
  // The preview lags behind the form. Use its missed rules only if it is up to date, so that the wrong hosts are never silenced.
  const missed = JSON.stringify(previewedConditions) === JSON.stringify(conditions) ? preview?.missed : undefined
  const [shouldSilenceHosts, setShouldSilenceHosts] = useState(false)
  const command = formatSilenceCommand(silence)
  const canSave = hasSelection && levels.length > 0 && !periodProblem
  useTitle('New silence')
  // Focus the first empty field, except in the short form on a phone, which the keyboard would cover.
  useLayoutEffect(() => focusElement(isExpanded ? document.getElementById(hasSelection ? 'why' : 'where') : null), [])

  // The browser chooses the ID, so that saving again after a lost response creates no second silence, even on another member.
  const [id, setId] = useState(query.get('as') ?? '')
  const saveDraftInUrl = (silenceId = '') => {
    const draft = new URLSearchParams([...query].filter(([name]) => ORIGIN_PARAMETERS.includes(name)))
    if (terms) draft.set('filter', terms)
    if (levels.length < 3) draft.set('level', levels.join(',').toLowerCase())
    if (period !== '2 h') draft.set('for', period)
    if (comment) draft.set('why', comment)
    if (silenceId) draft.set('as', silenceId)
    navigate(`/silences/new?${draft}`, { replace: true })
  }
  useEffect(() => saveDraftInUrl(id), [terms, levels, period, comment, id])

  const save = () =>
    canSave &&
    runAction(async () => {
      const author = currentUser.value?.['signed-in'] ? undefined : await askForUserName()
      // The ready-made durations are too short to count as a loss of pages, and such a silence may be urgent.
      if (!durationChoice && !(await confirmPageEffects({ silences: { [id || 'new']: silence } }))) return
      const silenceId = id || crypto.getRandomValues(new Uint32Array(4)).join('-')
      setId(silenceId)
      const create = (body: object, id: string) =>
        request<Silence>('POST', '/alerts/silences', { ...body, id, ...(author ? { author } : {}) })
      const created = await create(silence, silenceId)
      const hostSilences =
        shouldSilenceHosts && missed?.silence ? [await create({ ...missed.silence, ...periodAndReason }, `${silenceId}-hosts`)] : []
      saveDraftInUrl()
      navigate('/silences')
      showMessage(`${terms || (alerts.length > 1 ? `Each of ${alertNames}` : alertNames)} is silenced.`, () =>
        Promise.all([created, ...hostSilences].map(({ id }) => deleteResource(`/alerts/silences/${id}`)))
      )
    })
  const goBack = () => (getPreviousUrl() ? history.back() : navigate('/'))
  useShortcuts({ Escape: goBack, 'Ctrl Enter': save })
  // In the preview, `hits` counts the open alerts that match, and `loud` those that match except for their level. `kept-back` describes
  // the notifications of the last 24 hours that the silence would have suppressed.
  const matchCountText = preview ? pluralize(preview.hits, 'alert') : ''
  const suppressed = preview?.['kept-back']

  return (
    <main class="split">
      <section class="pane" aria-label="Matching alerts">
        <div class="screen-header" aria-live="polite">
          <h1>
            {!hasSelection || response.error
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
        <div class="desktop-only">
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
                <div class="padded">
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
                  <table class="compact-table">
                    {suppressed.alerts.slice(0, 8).map((alert) => (
                      <tr key={alert.topic + alert.id}>
                        <td class="message">{formatAlertName(alert.id, alert.name)}</td>
                        <td class="message">{alert.message}</td>
                        <td class="align-right">{pluralize(alert.count, 'time')}</td>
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
        <div class="padded">
          <h2 class="headline">New silence</h2>
        </div>
        <TermsField
          filter={filter}
          onChange={setFilter}
          alertNames={alertNames}
          widerTerm={query.get('wider') ?? ''}
          isExpanded={isExpanded}
          onExpand={() => setExpanded(true)}
        />
        <div class="form-row" hidden={!isExpanded}>
          <span id="levels">Levels</span>
          <div>
            <div class="group" role="group" aria-labelledby="levels">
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
        <div class="form-row">
          <span id="for">Duration</span>
          <div>
            <div class="group choices" role="group" aria-labelledby="for">
              {DURATION_CHOICES.map((option) => (
                <Button
                  key={option.label}
                  label={option.label}
                  pressed={option === durationChoice}
                  onClick={() => setPeriod(option.label)}
                />
              ))}
              <Button label="other…" pressed={!durationChoice} onClick={() => setPeriod('')} />
            </div>
            {!durationChoice && <CustomPeriodFields period={period} onChange={setPeriod} />}
            <p role="status" class={periodProblem ? 'error-text' : ''}>
              {periodProblem ||
                (canSave && !response.error && describeNewSilence(terms ? `all alerts with ${terms}` : alertNames, silence))}
            </p>
          </div>
        </div>
        <div class="form-row">
          <label for="why">Reason</label>
          <div>
            <input id="why" class="field" value={comment} onInput={(event) => setComment(event.currentTarget.value)} />
            <p class="muted">Everybody sees this, together with your name.</p>
          </div>
        </div>
        {missed && <MissedRules missed={missed} shouldSilenceHosts={shouldSilenceHosts} onChange={setShouldSilenceHosts} />}
        <ErrorBanner error={error} title="Not silenced." />
        <div class="form-row">
          <span />
          <div class="actions action-bar">
            <button type="button" class="button primary" disabled={!canSave || !mayRespond()} onClick={save}>
              <span>
                Silence {matchCountText}{' '}
                <span class="desktop-only">
                  {durationChoice && (durationChoice.label.startsWith('until') ? durationChoice.label : `for ${durationChoice.label}`)}
                </span>
              </span>
              <KeyHint name="Ctrl" />
              <KeyHint name="Enter" />
            </button>
            <button type="button" class="button" onClick={goBack}>
              Cancel <KeyHint name="Esc" />
            </button>
          </div>
        </div>
        {command && (
          <div class="section desktop-only">
            <h2>
              The same as a command{' '}
              <button type="button" class="link-button" onClick={() => copyToClipboard(command, 'The command')}>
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
    <div class="section">
      <h2>Active silences</h2>
      <table class="silence-table">
        <tbody>
          {active.slice(0, 10).map((silence) => (
            <tr key={silence.id}>
              <td class="mono">{describeSilence(silence)}</td>
              <td class="align-right">{formatNumber(silence.hits ?? 0)}</td>
              <td>{describePeriod(silence)}</td>
              <td class="muted message">{silence.comment}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}
