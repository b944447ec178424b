/* The dialog that shows one alert of a backtest, with the values of its series before and after it. */

import { ErrorBanner } from '../../components/banners'
import { Button } from '../../components/button'
import { Dialog } from '../../components/dialog'
import { LevelIcon } from '../../components/level_icon'
import { formatDuration, formatLevel, formatTime, now, parseDuration, pluralize } from '../../lib/format'
import { BacktestChart, type LimitControls } from './backtest_chart'
import type { TimeRange } from './range_picker'
import { type BacktestAlert, type BacktestRequest, useBacktest } from './use_backtest'

const MIN_MARGIN_MS = 30 * 60_000

export function BacktestAlertDialog({
  alert,
  allAlerts,
  parameters: { compare: _, ...parameters },
  limits,
  onOpenAlert,
  setRange
}: {
  alert: BacktestAlert
  allAlerts: BacktestAlert[]
  parameters: BacktestRequest
  limits: LimitControls | undefined
  onOpenAlert: (alert?: BacktestAlert) => void // Calling this without an alert closes the dialog.
  setRange: (range: TimeRange) => void
}) {
  const [begin, durationMs] = [Date.parse(alert.begin), parseDuration(alert.duration)]
  const margin = Math.max(MIN_MARGIN_MS, durationMs / 2)
  const range: TimeRange = [begin - margin, begin + durationMs + margin]
  const { result, error, isRunning } = useBacktest({ ...parameters, values: 'none', curve: alert.group }, range)
  const withSameId = allAlerts.filter((other) => other.id === alert.id).sort((x, y) => Date.parse(x.begin) - Date.parse(y.begin))
  const [earlierAlert, laterAlert] = [
    withSameId.findLast((other) => Date.parse(other.begin) < begin),
    withSameId.find((other) => Date.parse(other.begin) > begin)
  ]
  const zoomTo = (to: TimeRange) => {
    setRange(to)
    onOpenAlert()
  }
  return (
    <Dialog label={alert.id} onClose={() => onOpenAlert()} wide>
      <div class="padded backtest-alert" aria-busy={isRunning}>
        <p class="alert-state">
          <LevelIcon level={alert.level} size={16} />
          <span>{`${formatLevel(alert.level)} at ${formatTime(begin, { withSeconds: true })}, ${alert.open ? 'still open after' : 'for'} ${formatDuration(durationMs)}`}</span>
        </p>
        <h2 class="headline">
          <bdi>{alert.id}</bdi>
        </h2>
        <p>{alert.message}</p>
        <p class="muted">{alert.change === 'lost' ? 'The changed rule loses it.' : pluralize(alert.notifications, 'notification')}</p>
        <ErrorBanner error={error} />
        {result?.curve && (
          <BacktestChart curve={result.curve} limits={limits} alerts={[alert]} onOpenAlert={onOpenAlert} setRange={zoomTo} />
        )}
        {isRunning && <progress aria-label="Progress" />}
        <div class="actions">
          <Button primary label="Close" onClick={() => onOpenAlert()} />
          <Button label="Earlier alert" disabled={!earlierAlert} onClick={() => onOpenAlert(earlierAlert)} />
          <Button label="Later alert" disabled={!laterAlert} onClick={() => onOpenAlert(laterAlert)} />
          <Button label="Backtest only this time" onClick={() => zoomTo([range[0], Math.min(now(), range[1])])} />
        </div>
      </div>
    </Dialog>
  )
}
