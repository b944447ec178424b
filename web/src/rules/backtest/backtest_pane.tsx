/* The pane with the result of a backtest: what the edited rule would have sent, compared with the saved rule. An alert is "lost" if the
 * saved rule raises it, and the edited one does not, or at a lower level. */

import { useState } from 'preact/hooks'
import type { ApiError } from '../../api/client'
import { ErrorBanner } from '../../components/banners'
import { Button } from '../../components/button'
import { LevelIcon } from '../../components/level_icon'
import { getProductName } from '../../handlers/products'
import { useReceivers } from '../../handlers/receivers'
import { formatDuration, formatNumber, formatTime, pluralize } from '../../lib/format'
import type { PagingHandler } from '../paging'
import { trimFloat } from '../values/rule_values'
import { BacktestAlertDialog } from './alert_dialog'
import { AlertStrips } from './alert_strips'
import { BacktestChart, type CurveData, type LimitControls } from './backtest_chart'
import { formatRange, RangePicker, resolveRange, type TimeRange } from './range_picker'
import { type Backtest, type BacktestAlert, type BacktestResult, getFailureCause } from './use_backtest'

/* Results are compared by their notifications, or by their alerts if no handler is notified. */
const chooseMetric = ({ rules }: BacktestResult): 'notifications' | 'alerts' =>
  rules.some((r) => r?.notifications) ? 'notifications' : 'alerts'

/* Returns a headline such as "66 fewer notifications in 7 days". */
export function formatBacktestHeadline(result: BacktestResult, requestedRange: TimeRange): string {
  const [rule, savedRule] = result.rules
  const metric = chooseMetric(result)
  const reduction = savedRule ? savedRule[metric] - rule[metric] : 0
  const from = result['data-from'] ?? (result['shortened-from'] && result.from)
  const range = `in ${from ? formatDuration(Date.parse(result.to) - Date.parse(from)) : formatRange(requestedRange)}`
  if (!reduction) return `${pluralize(rule[metric], metric.slice(0, -1))} ${range}${savedRule ? ', as before' : ''}`
  return `${pluralize(Math.abs(reduction), `${reduction > 0 ? 'fewer' : 'more'} ${metric.slice(0, -1)}`)} ${range}`
}

/* Returns the sentences below the headline. `long` counts the alerts of five minutes or more, and `long-lost` the lost ones among them. */
export function formatBacktestSummary(result: BacktestResult): string {
  const [rule, savedRule] = result.rules
  if (!savedRule) return `${pluralize(rule.alerts, 'alert')}, ${formatNumber(rule.long)} of 5 min or longer.`
  const lost = result['long-lost'] ?? 0
  const longAlertsText = lost
    ? ` ${pluralize(lost, 'alert')} of 5 min or longer would not be raised, or at a lower level.`
    : savedRule.long
      ? ' Every alert of 5 min or longer is still raised, at its level.'
      : ''
  const metric = chooseMetric(result)
  return `${rule[metric] === savedRule[metric] ? '' : `${formatNumber(rule[metric])} instead of ${formatNumber(savedRule[metric])}.`}${longAlertsText}`.trim()
}

/* The value of the rule for which the backtest also tries higher and lower alternatives. */
export interface VariedValue {
  name: string // This is the name of its var in the request.
  label: string
  saved: string
  onSelect: (text: string) => void
}

/* Shows a bar for each alternative. Clicking a bar puts its value into the rule. */
function AlternativeValues({ result, texts, saved, label, onSelect }: VariedValue & { result: BacktestResult; texts: string[] }) {
  const values = result.values ?? []
  const metric = chooseMetric(result)
  const max = Math.max(1, ...values.map((alternative) => alternative[metric]))
  if (values.length < 2 || values.every((alternative) => !alternative.alerts && !alternative['long-lost'])) return null
  return (
    <section class="section">
      <h2>
        <span>
          {label} <span class="muted">{metric} at other values. “Lost” counts missed alerts of 5 min or longer.</span>
        </span>
      </h2>
      <ul class="alternatives scroll">
        {values.map((alternative, i) => {
          const text = texts[i] ?? ''
          return (
            <li key={text}>
              <button type="button" aria-pressed={!!alternative.present} onClick={() => onSelect(text)}>
                <span class="visually-hidden">{trimFloat(text)}: </span>
                <span>
                  {formatNumber(alternative[metric])}
                  <span class="visually-hidden"> {metric}</span>
                </span>
                <i class={text === saved ? 'saved' : ''} style={{ height: `${Math.max(1, (alternative[metric] / max) * 96)}px` }} />
                <b aria-hidden="true">{trimFloat(text)}</b>
                <small>
                  {alternative['long-lost'] ? <b>{formatNumber(alternative['long-lost'])} lost</b> : text === saved ? 'saved' : ''}
                </small>
              </button>
            </li>
          )
        })}
      </ul>
    </section>
  )
}

/* The handlers in a script have made-up names, such as main:cpu:alert2/slack0. */
const describeHandler = (name: string): string => name.replace(/^main:.*\/(.*?)\d*$/, (_, kind) => `${getProductName(kind)}, in the script`)

/* A handler that pages is shown as its schedule, since the console may have made up its name. `unsaved` are saved with the rule. */
function NotifiedHandlers({ result, unsaved }: { result: BacktestResult; unsaved: PagingHandler[] }) {
  const [rule, savedRule] = result.rules
  const paging = useReceivers().filter(({ kind }) => kind === 'oncall')
  const schedules = new Map<string, string | undefined>([
    ...paging.map(({ topic, handler, to }) => [`${topic}/${handler}`, to?.[0]] as const),
    ...unsaved.map(({ topic, id, options }) => [`${topic}/${id}`, options.schedule] as const)
  ])
  const names = [...new Set([...Object.keys(savedRule?.handlers ?? {}), ...Object.keys(rule.handlers)])]
  return (
    <section class="section">
      <h2>Who is notified</h2>
      {names.length ? (
        <dl>
          {names.map((name) => (
            <div key={name}>
              <dt>{schedules.get(name) ? `Who is on call in ${schedules.get(name)}` : describeHandler(name)}</dt>
              <dd>
                {savedRule && `${formatNumber(savedRule.handlers[name] ?? 0)} → `}
                {formatNumber(rule.handlers[name] ?? 0)}
              </dd>
            </div>
          ))}
        </dl>
      ) : (
        <p class="muted">No handler: the rule has none, and its topic has none.</p>
      )}
    </section>
  )
}

/* Says how well the backtest reproduces the alerts that were really raised, and which nodes it had to leave out. */
function AccuracyNotes({ result, refresh }: { result: BacktestResult; refresh: () => void }) {
  const [reproducedCount = 0, raisedCount = 0] = result['found-again'] ?? []
  const editedRuleResult = result.rules[0]
  // The server's remark about a schedule names its handler, which the user of a form has never seen.
  const omissions = result['left-out'].filter(({ node }) => node !== 'oncall')
  const pagesSchedule = omissions.length < result['left-out'].length
  return (
    <section class="section">
      <h2>How exact is this?</h2>
      {raisedCount > 0 && (
        <p>
          {reproducedCount < 0.95 * raisedCount && <LevelIcon level="WARNING" decorative />} The backtest finds{' '}
          {formatNumber(reproducedCount)} of the {pluralize(raisedCount, 'alert')} that the server raised.
        </p>
      )}
      <p class="muted">
        {pluralize(result.points, 'point')} from {result.source.replace('from the input log', 'in this server’s recent data')}. Nothing is
        sent or written.
      </p>
      {editedRuleResult.errors > 0 && (
        <p class="error-text">
          {pluralize(editedRuleResult.errors, 'error')}, the first one: {editedRuleResult.error}
        </p>
      )}
      {pagesSchedule && <p class="muted">A page counts once, however many people it would have reached.</p>}
      {omissions.map((omission) => (
        <p key={`${omission.line} ${omission.why}`}>
          {omission.line > 0 && `Line ${omission.line}, `}
          <b>{omission.node}</b>: {omission.why}.
        </p>
      ))}
      <Button label="Read the data again" onClick={refresh} />
    </section>
  )
}

export function BacktestPane({
  backtest,
  range,
  setRange,
  staleReason,
  waitsFor,
  hasLimit,
  variedValue,
  limits,
  storeCurve
}: {
  backtest: Backtest
  range: TimeRange
  setRange: (range: TimeRange) => void
  staleReason?: string | undefined // This says why the result does not belong to the current script.
  waitsFor?: string | undefined // This names what is missing, if that is not the correction of an error.
  hasLimit?: boolean // The rule compares a value with a limit, so a result without a curve means that no value reached the alert node.
  variedValue?: VariedValue | undefined
  limits?: LimitControls
  // A rule in PromQL gets only the values that are beyond its limit, so its curve comes from a separate query. `dataFrom` is set
  // if that curve begins late.
  storeCurve?: { curve: CurveData | undefined; dataFrom: number | undefined; error: ApiError | undefined }
}) {
  const [openedAlert, setOpenedAlert] = useState<BacktestAlert>()
  const failsForEachPoint = getFailureCause(backtest.error) === 'fails-for-each-point'
  const isEmpty = getFailureCause(backtest.error) === 'no-points'
  const ownResult = failsForEachPoint || isEmpty ? undefined : backtest.result // An earlier result would hide these errors.
  const dataFrom = storeCurve?.dataFrom
  const result = ownResult && dataFrom ? { ...ownResult, 'data-from': new Date(dataFrom).toISOString() } : ownResult
  const fallbackHeadline = failsForEachPoint
    ? 'The rule fails for each point'
    : isEmpty && !staleReason && !waitsFor
      ? storeCurve
        ? `No alerts in ${dataFrom ? formatDuration(resolveRange(range)[1] - dataFrom) : formatRange(range)}`
        : 'No data in this range'
      : backtest.error && !isEmpty
        ? 'The backtest failed'
        : staleReason || waitsFor
          ? 'No backtest yet'
          : 'Backtesting…'
  const curve = storeCurve?.curve ?? result?.curve
  const [name, texts = ''] = backtest.parameters?.values.split('=') ?? []
  return (
    <section class="pane backtest" aria-label="Backtest" aria-busy={backtest.isRunning}>
      {staleReason && result && (
        <p class="banner">
          From {formatDuration(Date.now() - backtest.receivedAt)} ago, before {staleReason}
        </p>
      )}
      <div class="padded">
        <div role="status">
          <h2 class="headline">{result ? formatBacktestHeadline(result, backtest.range) : fallbackHeadline}</h2>
        </div>
        {result ? (
          <p class="muted">
            {formatBacktestSummary(result)} {result['data-from'] && `There are values only since ${formatTime(result['data-from'])}.`}
          </p>
        ) : (
          (waitsFor || staleReason) && <p class="muted">It waits for {waitsFor ?? `the correction of ${staleReason}`}.</p>
        )}
        {result && hasLimit && !result.curve && <p>No value reached the alert in this range, so the limit is not tested.</p>}
        <RangePicker range={range} onChange={setRange} />
        {backtest.isRunning && <progress aria-label="Progress" {...(backtest.progress ? { value: backtest.progress } : {})} />}
      </div>
      {!isEmpty && <ErrorBanner error={backtest.error} />}
      {backtest.error && !failsForEachPoint && !(isEmpty && storeCurve) && (
        <p class="padded muted">The rule can be saved without a backtest.</p>
      )}
      <ErrorBanner error={storeCurve?.error} title="There is no curve." />
      {curve && (
        <section class="section">
          <BacktestChart
            curve={curve}
            limits={limits}
            alerts={result?.alerts.filter((alert) => alert.change !== 'lost') ?? []}
            onOpenAlert={setOpenedAlert}
            setRange={setRange}
          />
        </section>
      )}
      {result && (
        <>
          {openedAlert && backtest.parameters && (
            <BacktestAlertDialog
              alert={openedAlert}
              allAlerts={result.alerts}
              parameters={backtest.parameters}
              limits={limits}
              onOpenAlert={setOpenedAlert}
              setRange={setRange}
            />
          )}
          {variedValue && variedValue.name === name && <AlternativeValues result={result} texts={texts.split(',')} {...variedValue} />}
          <AlertStrips result={result} onOpenAlert={setOpenedAlert} />
          <NotifiedHandlers result={result} unsaved={(backtest.parameters?.handlers ?? []) as PagingHandler[]} />
          <AccuracyNotes result={result} refresh={backtest.refresh} />
        </>
      )}
    </section>
  )
}
