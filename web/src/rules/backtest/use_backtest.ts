/* POST /backtests for a page: after a pause, and only the latest one. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { API, Refused } from '../../api/client'
import type { Item, Schemas } from '../../api/types'
import { useTopicHandlers } from '../../handlers/handler_dialog'
import { ROOT } from '../../lib/router'
import { type Range, timesOf } from './range_picker'

type Tried = Item<Schemas['BacktestResult']['rules']>
export type Result = Omit<Schemas['BacktestResult'], 'rules'> & { rules: [Tried, Tried?] }
export type TriedAlert = Item<Result['alerts']>
type Line = Omit<Schemas['BacktestLine'], 'result'> & { result?: Result }
export type Question = Omit<Schemas['BacktestRequest'], 'from' | 'to'> & { script: string; values: string }

export interface Backtest {
  result?: Result
  question?: Question // of the result
  range: Range // of the result
  at: number // when it came
  busy: boolean
  done: number // from 0 to 1
  error?: Refused | undefined
}

export interface Running extends Backtest {
  refresh: () => void // reads the data again
}

const PAUSE = 300 // ms after the last change
const SLOW = 3000 // then a day is answered first

async function run(
  question: Question & { refresh: boolean },
  range: Range,
  signal: AbortSignal,
  progress: (done: number) => void
): Promise<Result> {
  const [from, to] = timesOf(range).map((time) => new Date(time).toISOString())
  const body = { curve: true, ...question, from, to, long: '5m' }
  const answer = await fetch(`${ROOT}${API}/backtests`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
    signal
  })
  if (!answer.ok || !answer.body)
    throw new Refused(answer.status, (await answer.json().catch(() => ({}))).error ?? 'The server does not run it.')
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader()
  let text = ''
  for (;;) {
    const { value, done } = await reader.read()
    text += value ?? ''
    const lines = text.split('\n')
    text = lines.pop() ?? ''
    for (const line of lines.filter(Boolean)) {
      const found: Line = JSON.parse(line)
      if (found.error) throw new Refused(400, found.error)
      if (found.progress) progress(found.progress.done ?? 0)
      if (found.result) return found.result
    }
    if (done) throw new Refused(0, 'The backtest ended without a result.')
  }
}

/* Nothing: the question has an error, and the last result stays. */
export function useBacktest(question: Question | undefined, wanted: Range): Running {
  const [state, setState] = useState<Backtest>({ range: 0, at: 0, busy: false, done: 0 })
  const took = useRef(SLOW)
  const asked = useRef(false)
  const [refreshes, setRefreshes] = useState(0)
  const refreshed = useRef(0)
  const handlers =
    useTopicHandlers()
      ?.map((h) => `${h.topic}/${h.handler}`)
      .sort() ?? [] // the result counts their notifications
  useEffect(() => {
    if (!question) return setState((s) => ({ ...s, busy: false }))
    const ended = new AbortController()
    const update = (changes: Partial<Backtest>) => !ended.signal.aborted && setState((s) => ({ ...s, ...changes }))
    const start = async () => {
      update({ busy: true, done: 0 })
      try {
        for (const range of typeof wanted === 'number' && wanted > 1 && took.current >= SLOW ? [1, wanted] : [wanted]) {
          const began = performance.now()
          const result = await run({ ...question, refresh: refreshed.current < refreshes }, range, ended.signal, (done) => update({ done }))
          if (range === wanted) took.current = performance.now() - began
          update({ result, question, range, at: Date.now(), busy: range !== wanted, done: 0, error: undefined })
        }
        refreshed.current = refreshes
      } catch (error) {
        update({ busy: false, error: error instanceof Refused ? error : new Refused(0, 'The server does not answer.') })
      }
    }
    const timer = setTimeout(start, asked.current ? PAUSE : 0)
    asked.current = true
    return () => {
      clearTimeout(timer)
      ended.abort()
    }
  }, [JSON.stringify([question, wanted, handlers]), refreshes])
  return { ...state, refresh: () => setRefreshes((n) => n + 1) }
}
