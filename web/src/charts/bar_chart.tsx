/* A small bar chart without axes, for counts over time. */

import type { Level } from '../api/types'

/* `failures` has the part of each value that is drawn in red. */
export function BarChart({ values, label, wide, failures, level }: Props) {
  const max = Math.max(1, ...values)
  const width = wide ? 800 : 96
  const height = wide ? 42 : 16
  const step = width / values.length
  const heightOf = (value: number) => (value ? Math.max(1.5, (value / max) * height) : 0.5)
  return (
    <svg
      class={`bars${wide ? ' wide' : ''}`}
      viewBox={`0 0 ${width} ${height}`}
      height={height}
      preserveAspectRatio="none"
      role="img"
      aria-label={`${label}: ${values.join(', ')}`}
    >
      {values.map((value, i) => (
        <rect
          key={i}
          class={level && value ? `fill-${level}` : ''}
          x={i * step}
          width={step - 2}
          y={height - heightOf(value)}
          height={heightOf(value)}
        />
      ))}
      {failures?.map(
        (value, i) =>
          value > 0 && <rect key={i} class="lost" x={i * step} width={step - 2} y={height - heightOf(value)} height={heightOf(value)} />
      )}
    </svg>
  )
}

interface Props {
  values: number[]
  label: string
  wide?: boolean
  failures?: number[] | undefined
  level?: Level | undefined
}
