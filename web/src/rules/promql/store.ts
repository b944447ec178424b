/* Reads from a store, which is a server with the query API of Prometheus. The requests go through Kapacitor, which has its credentials. */

import { request } from '../../api/client'
import { mayChange } from '../../api/session'
import type { Responses } from '../../api/types'
import { useLoaded } from '../../api/use_loaded'
import { useResponse } from '../../api/use_response'
import type { CurveData } from '../backtest/backtest_chart'
import { resolveRange, type TimeRange } from '../backtest/range_picker'

type Sample = [seconds: number, value: string]
export interface Series {
  metric: Record<string, string>
  value?: Sample
  values?: Sample[]
}

const CURVE_STEPS = 300

/* Returns the names of the stores, or undefined while they load. */
export const useStores = (): string[] | undefined => useResponse<Responses['listPrometheusStores']>('/promql/stores').value?.stores

export async function queryStore(store: string, expr: string, range?: { start: number; end: number; step: number }): Promise<Series[]> {
  type Response = { data: { resultType: string; result: Series[] } }
  const { data } = await request<Response>('POST', '/promql/query', { store, expr, ...range })
  return data.resultType === 'scalar' ? [{ metric: {}, value: data.result as unknown as Sample }] : data.result
}

/* Combines all series into the lowest, mean and highest value at each time. */
function summarize(series: Series[]): CurveData['values'] {
  const valuesByTime = new Map<number, number[]>()
  for (const [time, text] of series.flatMap(({ values = [] }) => values)) {
    if (!Number.isFinite(Number(text))) continue
    if (!valuesByTime.has(time)) valuesByTime.set(time, [])
    valuesByTime.get(time)?.push(Number(text))
  }
  return [...valuesByTime]
    .sort(([a], [b]) => a - b)
    .map(([time, values]) => [time, Math.min(...values), values.reduce((a, b) => a + b) / values.length, Math.max(...values)])
}

/* A new store has data for only a few minutes, which a week's curve would show as one point. So if the values begin late, the range
 * is narrowed to them. */
export async function loadCurve(store: string, expr: string, range: TimeRange): Promise<CurveData | undefined> {
  const [from, to] = resolveRange(range)
  const end = Math.floor(to / 1000)
  for (let seconds = (to - from) / 1000; ; ) {
    const step = Math.max(1, Math.ceil(seconds / CURVE_STEPS))
    const values = summarize(await queryStore(store, expr, { start: end - step * Math.ceil(seconds / step), end, step }))
    if (!values[0]) return undefined
    const secondsWithData = end - values[0][0] + step
    if (step === 1 || secondsWithData > seconds / 2) return { field: 'value', step, limits: [], values }
    seconds = secondsWithData
  }
}

/* Returns the time of the curve's first value in milliseconds, unless that is within the first twentieth of the range. */
export function findLateStart(curve: CurveData | undefined, range: TimeRange): number | undefined {
  const [from, to] = resolveRange(range)
  const start = 1000 * (curve?.values[0]?.[0] ?? 0)
  return start > from + (to - from) / 20 ? start : undefined
}

/* Loads something from the store, which users who may only read cannot query. */
export const useStoreData = <T>(load: (() => Promise<T>) | undefined, inputs: unknown[]) =>
  useLoaded(mayChange() ? load : undefined, inputs)
