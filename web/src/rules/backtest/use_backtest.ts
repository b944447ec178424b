/* Runs a rule on past data while the user edits it. Each change cancels the running backtest, and starts a new one after a short delay. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { API_PATH, ApiError } from '../../api/client'
import type { Item, Schemas } from '../../api/types'
import { useTopicHandlers } from '../../handlers/handler_dialog'
import { BASE_PATH } from '../../lib/router'
import { resolveRange, type TimeRange } from './range_picker'

type RuleResult = Item<Schemas['BacktestResult']['rules']>
/* `rules` has the result of the edited rule, followed by that of the saved rule if the two are compared. */
export type BacktestResult = Omit<Schemas['BacktestResult'], 'rules'> & { rules: [RuleResult, RuleResult?] }
export type BacktestAlert = Item<BacktestResult['alerts']>
type ResponseLine = Omit<Schemas['BacktestLine'], 'result'> & { result?: BacktestResult }
export type BacktestRequest = Omit<Schemas['BacktestRequest'], 'from' | 'to'> & { script: string; values: string }

/* An error that the server has reported while it ran the backtest. */
class BacktestError extends ApiError {
  constructor(
    message: string,
    readonly reason: ResponseLine['cause']
  ) {
    super(400, message)
  }
}

export const getFailureCause = (error: ApiError | undefined): ResponseLine['cause'] =>
  error instanceof BacktestError ? error.reason : undefined

export interface BacktestState {
  result?: BacktestResult
  parameters?: BacktestRequest // These parameters and the range belong to `result`, and may be older than the form.
  range: TimeRange
  receivedAt: number
  isRunning: boolean
  progress: number // It runs from 0 to 1.
  error?: ApiError | undefined
}

export interface Backtest extends BacktestState {
  refresh: () => void // This makes the server read the data again, instead of using its cache.
}

const DEBOUNCE_MS = 300
const SLOW_MS = 3000 // If a backtest takes this long, the next one shows the result for one day first.

/* The response is a stream of JSON lines: progress reports, followed by the result or an error. */
async function runBacktest(
  parameters: BacktestRequest & { refresh: boolean },
  range: TimeRange,
  signal: AbortSignal,
  onProgress: (done: number) => void
): Promise<BacktestResult> {
  const [from, to] = resolveRange(range).map((time) => new Date(time).toISOString())
  const body = { curve: true, ...parameters, from, to, long: '5m' }
  const response = await fetch(`${BASE_PATH}${API_PATH}/backtests`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
    signal
  })
  if (!response.ok || !response.body)
    throw new ApiError(response.status, (await response.json().catch(() => ({}))).error ?? 'The server does not run it.')
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
  let text = ''
  for (;;) {
    const { value, done } = await reader.read()
    text += value ?? ''
    const lines = text.split('\n')
    text = lines.pop() ?? ''
    for (const line of lines.filter(Boolean)) {
      const message: ResponseLine = JSON.parse(line)
      if (message.error) throw new BacktestError(message.error, message.cause)
      if (message.progress) onProgress(message.progress.done ?? 0)
      if (message.result) return message.result
    }
    if (done) throw new ApiError(0, 'The backtest ended without a result.')
  }
}

/* Runs a backtest whenever its inputs change. While `parameters` is undefined, as for an invalid rule, the last result is kept. */
export function useBacktest(parameters: BacktestRequest | undefined, wantedRange: TimeRange): Backtest {
  const [state, setState] = useState<BacktestState>({ range: 0, receivedAt: 0, isRunning: false, progress: 0 })
  const lastDurationMs = useRef(SLOW_MS)
  const hasStarted = useRef(false)
  const [requestedRefreshes, setRequestedRefreshes] = useState(0)
  const completedRefreshes = useRef(0)
  const handlers =
    useTopicHandlers()
      ?.map((handler) => `${handler.topic}/${handler.handler}`)
      .sort() ?? [] // The result counts the notifications of the handlers, so it depends on them.
  useEffect(() => {
    if (!parameters) return setState((previous) => ({ ...previous, isRunning: false }))
    const controller = new AbortController()
    const update = (changes: Partial<BacktestState>) => !controller.signal.aborted && setState((previous) => ({ ...previous, ...changes }))
    const start = async () => {
      update({ isRunning: true, progress: 0 })
      try {
        for (const range of typeof wantedRange === 'number' && wantedRange > 1 && lastDurationMs.current >= SLOW_MS
          ? [1, wantedRange]
          : [wantedRange]) {
          const startedAt = performance.now()
          const result = await runBacktest(
            { ...parameters, refresh: completedRefreshes.current < requestedRefreshes },
            range,
            controller.signal,
            (progress) => update({ progress })
          )
          if (range === wantedRange) lastDurationMs.current = performance.now() - startedAt
          update({ result, parameters, range, receivedAt: Date.now(), isRunning: range !== wantedRange, progress: 0, error: undefined })
        }
        completedRefreshes.current = requestedRefreshes
      } catch (error) {
        update({ isRunning: false, error: error instanceof ApiError ? error : new ApiError(0, 'The server does not answer.') })
      }
    }
    const timer = setTimeout(start, hasStarted.current ? DEBOUNCE_MS : 0)
    hasStarted.current = true
    return () => {
      clearTimeout(timer)
      controller.abort()
    }
  }, [JSON.stringify([parameters, wantedRange, handlers]), requestedRefreshes])
  return { ...state, refresh: () => setRequestedRefreshes((n) => n + 1) }
}
