/* What was judged, with its limits and levels. */
import { ticks } from 'd3-array'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Level, Why } from '../api/types'
import { clock, LEVELS, number, span, word } from '../lib/format'
import { labelTimes, labelValue } from './axis_labels'

/* Texts are as large as people have set them. */
const size = Number.parseFloat(getComputedStyle(document.documentElement).fontSize) / 16
const LEFT = 44 * size
const RIGHT = 104 * size // for the names of the limits
const NARROW = 440 // there is no room for words
const BELOW = 14 + 16 * size // the strip of levels, and the times
const TEXT = 13 * size // pixels between two texts

/* A line with holes where nothing is known. */
function line(xs: number[], ys: (number | null)[]): string {
  let pen = 'M'
  return ys
    .map((y, i) => {
      const step = y === null ? '' : `${pen}${xs[i]?.toFixed(1)} ${y.toFixed(1)}`
      pen = y === null ? 'M' : 'L'
      return step
    })
    .join('')
}

/* Between what a batch was, from one to the next. */
function band(xs: number[], high: (number | null)[], low: (number | null)[], y: (v: number) => number): string {
  const at = xs.flatMap((x, i) => {
    const [h, l] = [high[i], low[i]]
    return h === null || h === undefined || l === null || l === undefined
      ? []
      : [{ x: x.toFixed(1), h: y(h).toFixed(1), l: y(l).toFixed(1) }]
  })
  const back = [...at].reverse()
  return at.length ? `M${at.map((p) => `${p.x} ${p.h}`).join('L')}L${back.map((p) => `${p.x} ${p.l}`).join('L')}Z` : ''
}

/* From, to and level of each stretch. */
function stretches(times: number[], levels: number[]): [number, number, Level][] {
  const all: [number, number, Level][] = []
  levels.forEach((n, i) => {
    const level = LEVELS[3 - n] ?? 'OK'
    const from = times[i] ?? 0
    const last = all[all.length - 1]
    if (last) last[1] = from
    if (last?.[2] !== level) all.push([from, from, level])
  })
  return all
}

/* What came may be another quantity: bytes, of which a rate was judged. */
function isAlike(judged: number[], came: (number | null)[]): boolean {
  const known = came.filter((v) => v !== null)
  const [low, high] = [Math.min(...judged), Math.max(...judged)]
  const room = 3 * (high - low || Math.abs(high) || 1)
  return known.length > 0 && Math.min(...known) >= low - room && Math.max(...known) <= high + room
}

export function Plot({ why, height = 200, pick }: { why: Why; height?: number; pick?: (at: number) => void }) {
  const box = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(0)
  const [at, setAt] = useState<number>()
  useEffect(() => {
    if (!box.current) return
    const watcher = new ResizeObserver(([e]) => e && setWidth(Math.floor(e.contentRect.width)))
    watcher.observe(box.current)
    return () => watcher.disconnect()
  }, [])

  const { field = '', times = [], values = [], levels = [] } = why.series ?? {}
  const limits = why.limits ?? []
  const known = values.filter((v) => v !== null)
  const from = times[0]
  const to = times[times.length - 1]
  const now = known[known.length - 1]
  if (from === undefined || to === undefined || now === undefined) return <p class="muted">No values are known yet.</p>

  const judged = [...known, ...limits.map((l) => l.value)]
  const c = why.series?.came
  const isUnchanged = c?.values?.join() === values.join()
  const came = pick && !isUnchanged && isAlike(judged, [...(c?.values ?? c?.lowest ?? []), ...(c?.highest ?? [])]) ? c : undefined
  const raw = came?.values ?? came?.highest ?? []
  const lowest = came?.lowest ?? []
  const all = [...judged, ...[...raw, ...lowest].filter((v) => v !== null)]
  const room = (Math.max(...all) - Math.min(...all)) * 0.06 || 1
  const low = Math.min(...all) - room
  const high = Math.max(...all) + room
  const narrow = width < NARROW
  const right = Math.max(LEFT + 1, width - (narrow ? 56 * size : came ? 150 * size : limits.length ? RIGHT : LEFT))
  const bottom = height - BELOW
  const x = (t: number) => LEFT + ((t - from) / (to - from || 1)) * (right - LEFT)
  const y = (v: number) => 6 + ((high - v) / (high - low)) * (bottom - 12)
  const moment = Date.parse(why.at ?? '')
  const shown = at === undefined ? undefined : values[at]

  // Names stand at their lines, and make room for each other.
  const names = [
    { text: came && !narrow ? `${field} ${labelValue(now)}` : labelValue(now), name: 'now', y: y(now) },
    ...(came && !narrow ? [{ text: `${came.field} (input)`, name: 'as', y: y(raw.findLast((v) => v !== null) ?? now) }] : []),
    ...limits.map((l) => ({
      text: narrow ? labelValue(l.value) : `${word(l.level)} ${l.op} ${labelValue(l.value)}`,
      name: `t-${l.level}`,
      y: y(l.value)
    }))
  ].sort((a, b) => a.y - b.y)
  names.forEach((n, i) => {
    n.y = Math.max(n.y, (names[i - 1]?.y ?? -TEXT) + TEXT)
  })
  const text = `${field}, from ${number(Math.min(...known))} to ${number(Math.max(...known))} in ${span(to - from)}, now ${number(now)}${limits.map((l) => `, ${word(l.level)} at ${number(l.value)}`).join('')}`

  const point = (e: PointerEvent) => {
    const t = from + ((e.offsetX - LEFT) / (right - LEFT)) * (to - from)
    const next = times.findIndex((o) => o >= t)
    setAt(t < from || next < 0 ? undefined : next)
  }
  return (
    <div ref={box} class="plot">
      {width > 0 && (
        <svg
          width={width}
          height={height}
          role="img"
          aria-label={text}
          class={pick && 'picks'}
          onPointerMove={point}
          onPointerLeave={() => setAt(undefined)}
          onClick={() => at !== undefined && pick?.(times[at] ?? 0)}
        >
          {ticks(low, high, height / 45).map((v) => (
            <g key={v}>
              <line class="grid" x1={LEFT} x2={right} y1={y(v)} y2={y(v)} />
              <text x={LEFT - 6} y={y(v) + 4} text-anchor="end">
                {labelValue(v)}
              </text>
            </g>
          ))}
          {labelTimes(from, to, (right - LEFT) / size).map(([time, label]) => (
            <text key={time} x={x(time)} y={height - 4} text-anchor="middle">
              {label}
            </text>
          ))}
          {known.length === values.length && <path class="fill" d={`${line(times.map(x), known.map(y))}V${bottom - 4}H${LEFT}Z`} />}
          {limits.map((l) => (
            <line key={l.level + l.value} class={`limit s-${l.level}`} x1={LEFT} x2={right} y1={y(l.value)} y2={y(l.value)} />
          ))}
          {lowest.length > 0 ? (
            <path class="band" d={band(times.map(x), raw, lowest, y)} />
          ) : (
            <path
              class="raw"
              d={line(
                times.map(x),
                raw.map((v) => (v === null ? null : y(v)))
              )}
            />
          )}
          <path
            class="val"
            d={line(
              times.map(x),
              values.map((v) => (v === null ? null : y(v)))
            )}
          />
          <circle cx={x(times[values.lastIndexOf(now)] ?? to)} cy={y(now)} r="3" />
          {names.map((n) => (
            <text key={n.name + n.text} class={n.name} x={right + 8} y={n.y + 4}>
              {n.text}
            </text>
          ))}
          {stretches(times, levels).map(([a, b, level]) => (
            <rect
              key={a}
              class={`strip f-${level}`}
              x={x(a)}
              width={Math.max(1, x(b) - x(a))}
              y={bottom + (level === 'CRITICAL' ? 0 : level === 'OK' ? 3 : 1.5)}
              height={level === 'CRITICAL' ? 8 : level === 'OK' ? 2 : 5}
            />
          ))}
          {moment >= from && moment < to && (
            <>
              <line class="ptr" x1={x(moment)} x2={x(moment)} y1={2} y2={bottom} />
              <text
                class="now"
                x={x(moment) + (x(moment) > right - 80 ? -6 : 6)}
                y={13}
                text-anchor={x(moment) > right - 80 ? 'end' : 'start'}
              >
                {clock(moment, true)}
              </text>
            </>
          )}
          {at !== undefined && shown !== undefined && shown !== null && (
            <>
              <circle cx={x(times[at] ?? 0)} cy={y(shown)} r="3" />
              <text class="now" x={LEFT + 6} y={28}>
                {clock(times[at], true)}: {number(shown)}
              </text>
            </>
          )}
        </svg>
      )}
    </div>
  )
}
