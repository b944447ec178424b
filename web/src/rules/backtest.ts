/* POST /backtests for a page: after a pause, and only the latest one. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { now } from '../format'
import { ROOT } from '../route'
import { API, Refused } from '../server'
import type { Level } from '../types'

export interface Tried {
  name: string
  notifications: number
  handlers: Record<string, number>
  events: number
  alerts: number
  long: number
  errors: number
  error?: string
}

export interface TriedAlert {
  id: string
  rule: string
  change?: 'lost' | 'new'
  level: Level
  message: string
  begin: string
  duration: string
  open?: boolean
}

export interface TriedValue {
  notifications: number
  alerts: number
  'long-lost': number
  present?: boolean
}

export interface Result {
  from: string
  'shortened-from'?: string
  to: string
  points: number
  source: string
  rules: [Tried, Tried?]
  'found-again'?: [number, number]
  lost?: number
  'long-lost'?: number
  'longest-lost'?: string
  new?: number
  alerts: TriedAlert[]
  values?: TriedValue[]
  'left-out': { line: number; node: string; why: string }[] // line 0: not about the script
}

interface Line {
  progress?: { done: number; points: number }
  result?: Result
  error?: string
}

export interface Question {
  task?: string
  name: string
  script: string
  vars: object
  compare?: string
  dbrps?: { db: string; rp: string }[]
  values: string // "warn=78,80", or "none"
}

export interface Backtest {
  result?: Result
  question?: Question // of the result
  days: number // of the result
  at: number // when it came
  busy: boolean
  done: number // from 0 to 1
  error?: Refused | undefined
}

export interface Running extends Backtest {
  refresh: () => void // reads the data from InfluxDB again
}

const PAUSE = 300 // ms after the last change
const SLOW = 3000 // then a day is answered first
const DAY = 86_400_000

async function run(
  question: Question & { refresh: boolean },
  days: number,
  signal: AbortSignal,
  progress: (done: number) => void
): Promise<Result> {
  const to = now()
  const body = { ...question, from: new Date(to - days * DAY).toISOString(), to: new Date(to).toISOString(), long: '5m' }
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
      if (found.progress) progress(found.progress.done)
      if (found.result) return found.result
    }
    if (done) throw new Refused(0, 'The backtest ended without a result.')
  }
}

/* Nothing: the question has an error, and the last result stays. */
export function useBacktest(question: Question | undefined, days: number): Running {
  const [state, setState] = useState<Backtest>({ days: 0, at: 0, busy: false, done: 0 })
  const took = useRef(SLOW)
  const asked = useRef(false)
  const [refreshes, setRefreshes] = useState(0)
  const refreshed = useRef(0)
  useEffect(() => {
    if (!question) return setState((s) => ({ ...s, busy: false }))
    const ended = new AbortController()
    const update = (changes: Partial<Backtest>) => !ended.signal.aborted && setState((s) => ({ ...s, ...changes }))
    const start = async () => {
      update({ busy: true, done: 0 })
      try {
        for (const range of days > 1 && took.current >= SLOW ? [1, days] : [days]) {
          const began = performance.now()
          const result = await run({ ...question, refresh: refreshed.current < refreshes }, range, ended.signal, (done) => update({ done }))
          if (range === days) took.current = performance.now() - began
          update({ result, question, days: range, at: Date.now(), busy: range !== days, done: 0, error: undefined })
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
  }, [JSON.stringify(question), days, refreshes])
  return { ...state, refresh: () => setRefreshes((n) => n + 1) }
}
