/* Draws the values of a backtest with uPlot. The library is large, so this file is loaded on demand. */
import uPlot from 'uplot'
import 'uplot/dist/uPlot.min.css'

/* The size and the margins of the chart, in pixels. The caller draws limits and alerts over the area inside the margins. */
export interface ChartFrame {
  width: number
  height: number
  left: number
  right: number
  top: number
  bottom: number
}

export interface ChartOptions {
  rows: [seconds: number, low: number, mean: number, high: number][]
  x: [number, number] // The times are in seconds.
  y: [number, number]
  formatTime: (ms: number) => string
  formatValue: (n: number) => string
  onHover: (row: number | undefined) => void
  onSelectRange: (fromMs: number, toMs: number) => void
}

const GAP_FACTOR = 5 // The line is interrupted where two values are this many times further apart than the median.

/* Converts rows to uPlot's columns, with a null for each gap. `rowAt` maps an index in the columns back to its row. */
function toColumns(rows: ChartOptions['rows']): { data: uPlot.AlignedData; rowAt: (number | undefined)[] } {
  const distances = rows.slice(1).map(([t], i) => t - (rows[i]?.[0] ?? t))
  const median = distances.toSorted((a, b) => a - b)[distances.length >> 1] ?? 0
  const rowAt = rows.flatMap((_, i) => ((distances[i] ?? 0) > GAP_FACTOR * median ? [i, undefined] : [i]))
  const times = rowAt.map((row, i) => (rows[row ?? rowAt[i - 1] ?? 0]?.[0] ?? 0) + (row === undefined ? median : 0))
  const column = (n: 1 | 2 | 3) => rowAt.map((row) => (row === undefined ? null : (rows[row]?.[n] ?? null)))
  return { data: [times, column(3), column(1), column(2)], rowAt }
}

/* Returns a function that removes the chart. */
export function drawChart(container: HTMLElement, frame: ChartFrame, chart: ChartOptions): () => void {
  const style = getComputedStyle(container)
  const colour = (name: string) => style.getPropertyValue(`--${name}`)
  const axis = { stroke: colour('ink-2'), font: `11px ${style.fontFamily}`, ticks: { show: false }, gap: 4 }
  const points = { show: chart.rows.length < 30, size: 5, fill: colour('accent') }
  const { data, rowAt } = toColumns(chart.rows)
  const handleSelect = (instance: uPlot) => {
    const { left, width } = instance.select
    if (width > 8) chart.onSelectRange(1000 * instance.posToVal(left, 'x'), 1000 * instance.posToVal(left + width, 'x'))
  }
  const plot = new uPlot(
    {
      width: frame.width,
      height: frame.height,
      padding: [frame.top, frame.right, 0, 0],
      legend: { show: false },
      cursor: { y: false, points: { show: false }, drag: { setScale: false } },
      scales: { x: { range: chart.x }, y: { range: chart.y } },
      axes: [
        {
          ...axis,
          gap: 16,
          size: frame.bottom,
          space: 90,
          grid: { show: false },
          values: (_, all) => all.map((t) => chart.formatTime(1000 * t))
        },
        { ...axis, size: frame.left, grid: { stroke: colour('line'), width: 1 }, values: (_, all) => all.map(chart.formatValue) }
      ],
      series: [
        {},
        { stroke: colour('accent'), width: 1.25, points },
        { stroke: colour('control'), width: 0.5, points: { show: false } },
        { stroke: colour('ink-2'), width: 1, dash: [2, 2], points: { show: false } }
      ],
      bands: [{ series: [1, 2], fill: colour('sunken') }],
      hooks: { setSelect: [handleSelect], setCursor: [(instance) => chart.onHover(rowAt[instance.cursor.idx ?? -1])] }
    },
    data,
    container
  )
  return () => plot.destroy()
}
