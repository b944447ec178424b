/* The labels on the axes of plots. */
import { timeTicks } from 'd3-time'
import { formatNumber, formatTime } from '../lib/format'

const CHARACTER_PX = 7
const GAP_PX = 16

/* Returns round times with their labels, as many as fit side by side. D3 may return twice as many ticks as it is asked for. */
export function labelTimes(from: number, to: number, widthPx: number): [number, string][] {
  const times = timeTicks(new Date(from), new Date(to), Math.max(2, widthPx / 80))
    .map(Number)
    .filter((time) => time % 1000 === 0)
  const hasSeconds = times.some((time) => time % 60_000)
  const labels = times.map((time): [number, string] => [time, formatTime(time, { withSeconds: hasSeconds })])
  const neededPx = Math.max(...labels.map(([, text]) => text.length)) * CHARACTER_PX + GAP_PX
  let previous = Number.NEGATIVE_INFINITY
  return labels.filter(([time]) => {
    const fits = ((time - previous) / (to - from)) * widthPx >= neededPx
    if (fits) previous = time
    return fits
  })
}

/* Shortens large values to fit beside the plot, as in "1.25M". */
export const formatAxisValue = (value: number): string =>
  Math.abs(value) < 100_000 ? formatNumber(value) : value.toLocaleString('en', { notation: 'compact', maximumSignificantDigits: 4 })
