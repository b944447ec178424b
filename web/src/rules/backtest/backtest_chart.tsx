/* The values that a rule judges, with its limits as lines to drag and its alerts as marks. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Level } from '../../api/types'
import { clock, duration, number, span } from '../../lib/format'
import { cell } from '../../lib/store'
import { plain, readValue, stepped, type Value } from '../values/rule_values'
import type { Frame } from './draw_chart'
import type { Range } from './range_picker'
import type { Result, TriedAlert } from './use_backtest'

type Values = NonNullable<Result['curve']>

export interface Limit {
  key: string
  label: string
  level: Level
  value: number
  of?: Value // it can be changed
}

export interface Limits {
  find: (found: Values['limits']) => Limit[]
  set: (v: Value, text: string) => void
}

const MARKS = 500
const MARGINS = { left: 52, right: 12, top: 14, bottom: 38 }
const HEIGHT = 240

const library = cell<typeof import('./draw_chart') | undefined>(undefined)
const dark = matchMedia('(prefers-color-scheme: dark)')
const isDark = cell(dark.matches)
/* Loaded while the first backtest runs. */
const loading = import('./draw_chart').then(library.set)
loading.catch(() => {}) // a curve says so
dark.addEventListener('change', () => isDark.set(dark.matches))

const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 4 })

/* With as many digits as a pixel stands for. */
function rounded(v: Value, value: number, perPixel: number): string | undefined {
  const digits = v.type === 'int' ? 0 : Math.min(20, Math.max(0, -Math.ceil(Math.log10(perPixel))))
  const unit = 10 ** Math.max(0, Math.floor(Math.log10(perPixel)))
  return readValue(v.type, (Math.round(value / unit / 10 ** -digits) * unit * 10 ** -digits).toFixed(digits))
}

function Line({ limit, y: [low, high], shift, set }: { limit: Limit; y: [number, number]; shift: number; set: Limits['set'] | undefined }) {
  const [dragged, setDragged] = useState<string>()
  const start = useRef<number | undefined>(undefined)
  const { of: v, label, level } = limit
  const value = dragged === undefined ? limit.value : Number(dragged)
  const perPixel = (high - low) / (HEIGHT - MARGINS.top - MARGINS.bottom)
  const style = { top: `${Math.min(100, Math.max(0, (100 * (high - value)) / (high - low)))}%` }
  const text = <b style={{ right: `${shift * 4}rem` }}>{dragged === undefined ? number(value) : plain(dragged)}</b>
  if (!v || !set)
    return (
      <div class={`level l-${level}`} style={style}>
        {text}
      </div>
    )
  const end = (keeps: boolean) => {
    if (keeps && dragged !== undefined) set(v, dragged)
    start.current = undefined
    setDragged(undefined)
  }
  return (
    <div
      class={`level l-${level}`}
      style={style}
      role="slider"
      tabIndex={0}
      aria-label={`${label}, line`}
      aria-orientation="vertical"
      aria-valuenow={value}
      aria-valuemin={Math.min(low, value)}
      aria-valuemax={Math.max(high, value)}
      onPointerDown={(e) => {
        start.current = e.clientY
        e.currentTarget.setPointerCapture(e.pointerId)
      }}
      onPointerMove={(e) =>
        start.current !== undefined && setDragged(rounded(v, limit.value + (start.current - e.clientY) * perPixel, perPixel))
      }
      onPointerUp={() => end(true)}
      onPointerCancel={() => end(false)}
      onKeyDown={(e) => {
        const by = { ArrowUp: 1, ArrowRight: 1, ArrowDown: -1, ArrowLeft: -1 }[e.key]
        if (!by) return
        e.preventDefault()
        set(v, stepped(v, by))
      }}
    >
      {text}
    </div>
  )
}

function Marks({ alerts, x: [from, to], open }: { alerts: TriedAlert[]; x: [number, number]; open: (a: TriedAlert) => void }) {
  const share = (seconds: number) => (100 * seconds) / (to - from)
  const longest = alerts.toSorted((a, b) => duration(b.duration) - duration(a.duration)).slice(0, MARKS)
  // The table below has the same alerts for keyboards and screen readers.
  return (
    <div class="marks" aria-hidden="true">
      {longest.map((a, i) => (
        <button
          key={i}
          type="button"
          tabIndex={-1}
          class={`l-${a.level}`}
          title={`${a.id}, ${clock(a.begin)}`}
          style={{ left: `${Math.max(0, share(Date.parse(a.begin) / 1000 - from))}%`, width: `${share(duration(a.duration) / 1000)}%` }}
          onClick={() => open(a)}
        />
      ))}
    </div>
  )
}

function scalesOf({ values, step }: Values, limits: Limit[]) {
  const all = [...values.flatMap(([, low, , high]) => [low, high]), ...limits.map((l) => l.value)]
  const [low, high] = [Math.min(...all), Math.max(...all)]
  const room = 0.08 * (high - low) || 1
  const [first = 0, last = 0] = [values[0]?.[0], values.at(-1)?.[0]]
  const x: [number, number] = [Math.min(first, last - 60), last + step]
  const y: [number, number] = [low >= 0 ? Math.max(0, low - room) : low - room, high + room]
  return { x, y }
}

export function Curve({
  of,
  limits,
  alerts,
  open,
  setRange
}: {
  of: Values
  limits: Limits | undefined
  alerts: TriedAlert[]
  open: (a: TriedAlert) => void
  setRange: (range: Range) => void
}) {
  const box = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(0)
  const [row, point] = useState<number>()
  const [failed, setFailed] = useState(false)
  const { draw } = library.use() ?? {}
  const lines = limits?.find(of.limits) ?? of.limits.map((l, i): Limit => ({ key: `${i}`, label: '', level: 'CRITICAL', value: l.value }))
  const { x, y } = scalesOf(of, lines)
  useEffect(() => {
    loading.catch(() => setFailed(true))
    const watcher = new ResizeObserver(([e]) => e && setWidth(Math.floor(e.contentRect.width)))
    if (box.current) watcher.observe(box.current)
    return () => watcher.disconnect()
  }, [])
  useEffect(() => {
    if (!draw || !width || !box.current) return undefined
    const frame: Frame = { ...MARGINS, width, height: HEIGHT }
    const timeText = (ms: number) => clock(ms, x[1] - x[0] < 600).replace(' 00:00', '')
    const select = (from: number, to: number) => setRange([Math.floor(from), Math.ceil(to)])
    return draw(box.current, frame, { rows: of.values, x, y, timeText, numberText: compact.format, point, select })
  }, [draw, width, of, ...y, isDark.use()])

  const [lowest, highest] = [Math.min(...of.values.map((v) => v[1])), Math.max(...of.values.map((v) => v[3]))]
  const [time, low = lowest, mean, high = highest] = of.values[row ?? -1] ?? []
  const when = time === undefined ? `in ${span(1000 * (x[1] - x[0]))}` : `at ${clock(1000 * time, true)}`
  const extent = low === high ? number(low) : `${number(low)} to ${number(high)}${mean === undefined ? '' : `, mean ${number(mean)},`}`
  const { top, right, bottom, left } = MARGINS
  return (
    <figure class="chart">
      <figcaption>
        <b>{of.field}</b> <span class="muted">{`${extent} ${when}`}</span>
      </figcaption>
      {failed && <p class="muted">The plot could not be loaded. Reload the page when the server answers.</p>}
      <div class="area">
        <div ref={box} style={{ height: `${HEIGHT}px` }} role="img" aria-label={`The highest, mean and lowest value of ${of.field}`} />
        <div class="over" style={{ inset: `${top}px ${right}px ${bottom}px ${left}px` }}>
          {lines.map((limit, i) => (
            <Line key={limit.key} limit={limit} y={y} shift={i} set={limits?.set} />
          ))}
          <Marks alerts={alerts} x={x} open={open} />
        </div>
      </div>
    </figure>
  )
}
