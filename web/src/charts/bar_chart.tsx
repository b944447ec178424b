import type { Level } from '../api/types'

/* Counts side by side, as small bars; `bad`: the part of each that went wrong. */
export function Bars({ values, label, wide, bad, level }: Props) {
  const most = Math.max(1, ...values)
  const width = wide ? 800 : 96
  const height = wide ? 42 : 16
  const step = width / values.length
  const heightOf = (v: number) => (v ? Math.max(1.5, (v / most) * height) : 0.5)
  return (
    <svg
      class={`bars${wide ? ' wide' : ''}`}
      viewBox={`0 0 ${width} ${height}`}
      height={height}
      preserveAspectRatio="none"
      role="img"
      aria-label={`${label}: ${values.join(', ')}`}
    >
      {values.map((v, i) => (
        <rect key={i} class={level && v ? `f-${level}` : ''} x={i * step} width={step - 2} y={height - heightOf(v)} height={heightOf(v)} />
      ))}
      {bad?.map(
        (v, i) => v > 0 && <rect key={i} class="lost" x={i * step} width={step - 2} y={height - heightOf(v)} height={heightOf(v)} />
      )}
    </svg>
  )
}

interface Props {
  values: number[]
  label: string
  wide?: boolean
  bad?: number[] | undefined
  level?: Level | undefined
}
