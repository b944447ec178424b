/* The small plot in the row of an alert. Its values are loaded when the row comes into view. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { call } from '../../api/client'
import type { AlertRow, Explanation } from '../../api/types'
import { locateExplanation } from '../../components/button'
import { taskOf } from '../alert_names'

const seen = new Map<string, Promise<Explanation | undefined>>()
let queue: Promise<unknown> = Promise.resolve()

export function Spark({ e }: { e: AlertRow }) {
  const ref = useRef<SVGSVGElement>(null)
  const [why, setWhy] = useState<Explanation['why']>()
  const id = locateExplanation(e)
  useEffect(() => {
    const svg = ref.current
    if (!svg || !taskOf(e)) return
    const watcher = new IntersectionObserver(([entry]) => {
      if (!entry?.isIntersecting) return
      watcher.disconnect()
      let answer = seen.get(id)
      if (!answer) {
        // One after the other: plots wait for everything else.
        answer = queue.then(() => call<Explanation>('GET', id)).catch(() => undefined)
        queue = answer
        seen.set(id, answer)
        setTimeout(() => seen.delete(id), 60_000)
      }
      answer.then((a) => setWhy(a?.why))
    })
    watcher.observe(svg)
    return () => watcher.disconnect()
  }, [id])
  const values = why?.series?.values.filter((v) => v !== null) ?? []
  const limit = why?.limits?.find((l) => l.level === e.level)?.value
  const all = limit === undefined ? values : [...values, limit]
  const low = Math.min(...all)
  const y = (v: number) => (16 - (14 * (v - low)) / (Math.max(...all) - low || 1)).toFixed(1)
  return (
    <svg ref={ref} width="64" height="18" aria-hidden="true">
      {values.length > 1 && (
        <>
          {limit !== undefined && <line x1="0" x2="64" y1={y(limit)} y2={y(limit)} />}
          <polyline points={values.map((v, i) => `${((64 * i) / (values.length - 1)).toFixed(1)},${y(v)}`).join(' ')} />
        </>
      )}
    </svg>
  )
}
