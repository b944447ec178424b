/* Draws a curve with uPlot. This is a script of its own, which is loaded when there is a curve. */
import uPlot from 'uplot'
import 'uplot/dist/uPlot.min.css'

/* Pixels around the area of the values. The caller puts limits and alerts over that area. */
export interface Frame {
  width: number
  height: number
  left: number
  right: number
  top: number
  bottom: number
}

export interface Drawing {
  rows: [seconds: number, low: number, mean: number, high: number][]
  x: [number, number] // seconds
  y: [number, number]
  timeText: (ms: number) => string
  numberText: (n: number) => string
  point: (row: number | undefined) => void
  select: (fromMs: number, toMs: number) => void
}

const GAP = 5 // times the usual distance of two values: the line is interrupted

function columnsOf(rows: Drawing['rows']): { data: uPlot.AlignedData; rowAt: (number | undefined)[] } {
  const distances = rows.slice(1).map(([t], i) => t - (rows[i]?.[0] ?? t))
  const usual = distances.toSorted((a, b) => a - b)[distances.length >> 1] ?? 0
  const rowAt = rows.flatMap((_, i) => ((distances[i] ?? 0) > GAP * usual ? [i, undefined] : [i]))
  const times = rowAt.map((row, i) => (rows[row ?? rowAt[i - 1] ?? 0]?.[0] ?? 0) + (row === undefined ? usual : 0))
  const column = (n: 1 | 2 | 3) => rowAt.map((row) => (row === undefined ? null : (rows[row]?.[n] ?? null)))
  return { data: [times, column(3), column(1), column(2)], rowAt }
}

/* Returns the function that removes it. */
export function draw(into: HTMLElement, frame: Frame, d: Drawing): () => void {
  const style = getComputedStyle(into)
  const colour = (name: string) => style.getPropertyValue(`--${name}`)
  const axis = { stroke: colour('ink-2'), font: `11px ${style.fontFamily}`, ticks: { show: false }, gap: 4 }
  const points = { show: d.rows.length < 30, size: 5, fill: colour('accent') }
  const { data, rowAt } = columnsOf(d.rows)
  const selected = (u: uPlot) => {
    const { left, width } = u.select
    if (width > 8) d.select(1000 * u.posToVal(left, 'x'), 1000 * u.posToVal(left + width, 'x'))
  }
  const plot = new uPlot(
    {
      width: frame.width,
      height: frame.height,
      padding: [frame.top, frame.right, 0, 0],
      legend: { show: false },
      cursor: { y: false, points: { show: false }, drag: { setScale: false } },
      scales: { x: { range: d.x }, y: { range: d.y } },
      axes: [
        {
          ...axis,
          gap: 16,
          size: frame.bottom,
          space: 90,
          grid: { show: false },
          values: (_, all) => all.map((t) => d.timeText(1000 * t))
        },
        { ...axis, size: frame.left, grid: { stroke: colour('line'), width: 1 }, values: (_, all) => all.map(d.numberText) }
      ],
      series: [
        {},
        { stroke: colour('accent'), width: 1.25, points },
        { stroke: colour('control'), width: 0.5, points: { show: false } },
        { stroke: colour('ink-2'), width: 1, dash: [2, 2], points: { show: false } }
      ],
      bands: [{ series: [1, 2], fill: colour('sunken') }],
      hooks: { setSelect: [selected], setCursor: [(u) => d.point(rowAt[u.cursor.idx ?? -1])] }
    },
    data,
    into
  )
  return () => plot.destroy()
}
