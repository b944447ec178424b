/* An SVG plot of the values that an alert node has evaluated, with its limits as lines and its levels as a strip below. */
import { ticks } from 'd3-array'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Evaluation, Level } from '../api/types'
import { formatDuration, formatLevelLowercase, formatNumber, formatTime, LEVELS } from '../lib/format'
import { formatAxisValue, labelTimes } from './axis_labels'

/* The margins are in pixels, and grow with the font size that the user has set. */
const fontScale = Number.parseFloat(getComputedStyle(document.documentElement).fontSize) / 16
const LEFT_MARGIN = 44 * fontScale
const RIGHT_MARGIN = 104 * fontScale // The labels of the limits go here.
const NARROW_WIDTH = 440 // A narrower plot labels its lines only with numbers.
const BOTTOM_MARGIN = 14 + 16 * fontScale // The strip of levels and the time axis go here.
const LINE_HEIGHT = 13 * fontScale

/* Returns the SVG path of a line, with a gap for each null. */
function buildLinePath(xs: number[], ys: (number | null)[]): string {
  let command = 'M'
  return ys
    .map((y, i) => {
      const step = y === null ? '' : `${command}${xs[i]?.toFixed(1)} ${y.toFixed(1)}`
      command = y === null ? 'M' : 'L'
      return step
    })
    .join('')
}

/* Returns the SVG path of the area between the lowest and the highest value of each batch. */
function buildBandPath(xs: number[], high: (number | null)[], low: (number | null)[], y: (value: number) => number): string {
  const points = xs.flatMap((x, i) => {
    const [h, l] = [high[i], low[i]]
    return h === null || h === undefined || l === null || l === undefined
      ? []
      : [{ x: x.toFixed(1), h: y(h).toFixed(1), l: y(l).toFixed(1) }]
  })
  const reversed = [...points].reverse()
  return points.length ? `M${points.map((p) => `${p.x} ${p.h}`).join('L')}L${reversed.map((p) => `${p.x} ${p.l}`).join('L')}Z` : ''
}

/* Returns [from, to, level] for each period in which the level stays the same. */
function listLevelRanges(times: number[], levels: number[]): [number, number, Level][] {
  const ranges: [number, number, Level][] = []
  levels.forEach((n, i) => {
    // The server numbers the levels from 0 (OK) to 3 (CRITICAL), while LEVELS begins with CRITICAL.
    const level = LEVELS[3 - n] ?? 'OK'
    const from = times[i] ?? 0
    const last = ranges[ranges.length - 1]
    if (last) last[1] = from
    if (last?.[2] !== level) ranges.push([from, from, level])
  })
  return ranges
}

/* Returns whether the task's input fits on the axis of the evaluated values. A counter does not fit on the axis of its rate. */
function hasSimilarScale(evaluated: number[], input: (number | null)[]): boolean {
  const nonNullValues = input.filter((value) => value !== null)
  const [low, high] = [Math.min(...evaluated), Math.max(...evaluated)]
  const padding = 3 * (high - low || Math.abs(high) || 1)
  return nonNullValues.length > 0 && Math.min(...nonNullValues) >= low - padding && Math.max(...nonNullValues) <= high + padding
}

export function Plot({
  evaluation,
  height = 200,
  onPickTime
}: {
  evaluation: Evaluation
  height?: number
  onPickTime?: (time: number) => void
}) {
  const container = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(0)
  const [hoverIndex, setHoverIndex] = useState<number>()
  useEffect(() => {
    if (!container.current) return
    const observer = new ResizeObserver(([e]) => e && setWidth(Math.floor(e.contentRect.width)))
    observer.observe(container.current)
    return () => observer.disconnect()
  }, [])

  const { field = '', times = [], values = [], levels = [] } = evaluation.series ?? {}
  const limits = evaluation.limits ?? []
  const nonNullValues = values.filter((value) => value !== null)
  const from = times[0]
  const to = times[times.length - 1]
  const latest = nonNullValues[nonNullValues.length - 1]
  if (from === undefined || to === undefined || latest === undefined) return <p class="muted">No values are known yet.</p>

  const evaluated = [...nonNullValues, ...limits.map((limit) => limit.value)]
  // `came` has the values as they entered the task, before windows and other nodes.
  const inputSeries = evaluation.series?.came
  const isUnchanged = inputSeries?.values?.join() === values.join()
  const input =
    onPickTime &&
    !isUnchanged &&
    hasSimilarScale(evaluated, [...(inputSeries?.values ?? inputSeries?.lowest ?? []), ...(inputSeries?.highest ?? [])])
      ? inputSeries
      : undefined
  const inputValues = input?.values ?? input?.highest ?? []
  const lowest = input?.lowest ?? []
  const plottedValues = [...evaluated, ...[...inputValues, ...lowest].filter((value) => value !== null)]
  const padding = (Math.max(...plottedValues) - Math.min(...plottedValues)) * 0.06 || 1
  const low = Math.min(...plottedValues) - padding
  const high = Math.max(...plottedValues) + padding
  const isNarrow = width < NARROW_WIDTH
  const right = Math.max(
    LEFT_MARGIN + 1,
    width - (isNarrow ? 56 * fontScale : input ? 150 * fontScale : limits.length ? RIGHT_MARGIN : LEFT_MARGIN)
  )
  const bottom = height - BOTTOM_MARGIN
  const x = (t: number) => LEFT_MARGIN + ((t - from) / (to - from || 1)) * (right - LEFT_MARGIN)
  const y = (value: number) => 6 + ((high - value) / (high - low)) * (bottom - 12)
  const selectedTime = Date.parse(evaluation.at ?? '')
  const hoverValue = hoverIndex === undefined ? undefined : values[hoverIndex]

  // Each label is placed beside its line, and moved down if it would overlap the previous one.
  const labels = [
    { text: input && !isNarrow ? `${field} ${formatAxisValue(latest)}` : formatAxisValue(latest), name: 'current-label', y: y(latest) },
    ...(input && !isNarrow
      ? [{ text: `${input.field} (input)`, name: 'input-label', y: y(inputValues.findLast((value) => value !== null) ?? latest) }]
      : []),
    ...limits.map((limit) => ({
      text: isNarrow ? formatAxisValue(limit.value) : `${formatLevelLowercase(limit.level)} ${limit.op} ${formatAxisValue(limit.value)}`,
      name: `label-${limit.level}`,
      y: y(limit.value)
    }))
  ].sort((a, b) => a.y - b.y)
  labels.forEach((label, i) => {
    label.y = Math.max(label.y, (labels[i - 1]?.y ?? -LINE_HEIGHT) + LINE_HEIGHT)
  })
  const description = `${field}, from ${formatNumber(Math.min(...nonNullValues))} to ${formatNumber(Math.max(...nonNullValues))} in ${formatDuration(to - from)}, now ${formatNumber(latest)}${limits.map((limit) => `, ${formatLevelLowercase(limit.level)} at ${formatNumber(limit.value)}`).join('')}`

  const trackPointer = (event: PointerEvent) => {
    const t = from + ((event.offsetX - LEFT_MARGIN) / (right - LEFT_MARGIN)) * (to - from)
    const next = times.findIndex((time) => time >= t)
    setHoverIndex(t < from || next < 0 ? undefined : next)
  }
  return (
    <div ref={container} class="plot">
      {width > 0 && (
        <svg
          width={width}
          height={height}
          role="img"
          aria-label={description}
          class={onPickTime && 'clickable'}
          onPointerMove={trackPointer}
          onPointerLeave={() => setHoverIndex(undefined)}
          onClick={() => hoverIndex !== undefined && onPickTime?.(times[hoverIndex] ?? 0)}
        >
          {ticks(low, high, height / 45).map((value) => (
            <g key={value}>
              <line class="grid-line" x1={LEFT_MARGIN} x2={right} y1={y(value)} y2={y(value)} />
              <text x={LEFT_MARGIN - 6} y={y(value) + 4} text-anchor="end">
                {formatAxisValue(value)}
              </text>
            </g>
          ))}
          {labelTimes(from, to, (right - LEFT_MARGIN) / fontScale).map(([time, label]) => (
            <text key={time} x={x(time)} y={height - 4} text-anchor="middle">
              {label}
            </text>
          ))}
          {nonNullValues.length === values.length && (
            <path class="value-area" d={`${buildLinePath(times.map(x), nonNullValues.map(y))}V${bottom - 4}H${LEFT_MARGIN}Z`} />
          )}
          {limits.map((limit) => (
            <line
              key={limit.level + limit.value}
              class={`limit stroke-${limit.level}`}
              x1={LEFT_MARGIN}
              x2={right}
              y1={y(limit.value)}
              y2={y(limit.value)}
            />
          ))}
          {lowest.length > 0 ? (
            <path class="band" d={buildBandPath(times.map(x), inputValues, lowest, y)} />
          ) : (
            <path
              class="input-line"
              d={buildLinePath(
                times.map(x),
                inputValues.map((value) => (value === null ? null : y(value)))
              )}
            />
          )}
          <path
            class="value-line"
            d={buildLinePath(
              times.map(x),
              values.map((value) => (value === null ? null : y(value)))
            )}
          />
          <circle cx={x(times[values.lastIndexOf(latest)] ?? to)} cy={y(latest)} r="3" />
          {labels.map((label) => (
            <text key={label.name + label.text} class={label.name} x={right + 8} y={label.y + 4}>
              {label.text}
            </text>
          ))}
          {listLevelRanges(times, levels).map(([a, b, level]) => (
            <rect
              key={a}
              class={`strip fill-${level}`}
              x={x(a)}
              width={Math.max(1, x(b) - x(a))}
              y={bottom + (level === 'CRITICAL' ? 0 : level === 'OK' ? 3 : 1.5)}
              height={level === 'CRITICAL' ? 8 : level === 'OK' ? 2 : 5}
            />
          ))}
          {selectedTime >= from && selectedTime < to && (
            <>
              <line class="time-marker" x1={x(selectedTime)} x2={x(selectedTime)} y1={2} y2={bottom} />
              <text
                class="current-label"
                x={x(selectedTime) + (x(selectedTime) > right - 80 ? -6 : 6)}
                y={13}
                text-anchor={x(selectedTime) > right - 80 ? 'end' : 'start'}
              >
                {formatTime(selectedTime, { withSeconds: true })}
              </text>
            </>
          )}
          {hoverIndex !== undefined && hoverValue !== undefined && hoverValue !== null && (
            <>
              <circle cx={x(times[hoverIndex] ?? 0)} cy={y(hoverValue)} r="3" />
              <text class="current-label" x={LEFT_MARGIN + 6} y={28}>
                {formatTime(times[hoverIndex], { withSeconds: true })}: {formatNumber(hoverValue)}
              </text>
            </>
          )}
        </svg>
      )}
    </div>
  )
}
