/* The small plot in the row of an alert. Its values are loaded when the row comes into view. */

import { useEffect, useRef, useState } from 'preact/hooks'
import { request } from '../../api/client'
import type { AlertRow, Explanation } from '../../api/types'
import { getTaskId } from '../alert_names'
import { getExplanationPath } from '../alert_urls'

const cache = new Map<string, Promise<Explanation | undefined>>()
let lastQueuedRequest: Promise<unknown> = Promise.resolve()

export function Sparkline({ alert }: { alert: AlertRow }) {
  const ref = useRef<SVGSVGElement>(null)
  const [evaluation, setEvaluation] = useState<Explanation['why']>()
  const path = getExplanationPath(alert)
  useEffect(() => {
    const svg = ref.current
    if (!svg || !getTaskId(alert)) return
    const observer = new IntersectionObserver(([entry]) => {
      if (!entry?.isIntersecting) return
      observer.disconnect()
      let response = cache.get(path)
      if (!response) {
        // The requests run one at a time, so that they leave the browser's connections to more important ones.
        response = lastQueuedRequest.then(() => request<Explanation>('GET', path)).catch(() => undefined)
        lastQueuedRequest = response
        cache.set(path, response)
        setTimeout(() => cache.delete(path), 60_000)
      }
      response.then((explanation) => setEvaluation(explanation?.why))
    })
    observer.observe(svg)
    return () => observer.disconnect()
  }, [path])
  const values = evaluation?.series?.values.filter((value) => value !== null) ?? []
  const limit = evaluation?.limits?.find((l) => l.level === alert.level)?.value
  const valuesWithLimit = limit === undefined ? values : [...values, limit]
  const low = Math.min(...valuesWithLimit)
  const valueToY = (value: number) => (16 - (14 * (value - low)) / (Math.max(...valuesWithLimit) - low || 1)).toFixed(1)
  return (
    <svg ref={ref} width="64" height="18" aria-hidden="true">
      {values.length > 1 && (
        <>
          {limit !== undefined && <line x1="0" x2="64" y1={valueToY(limit)} y2={valueToY(limit)} />}
          <polyline points={values.map((value, i) => `${((64 * i) / (values.length - 1)).toFixed(1)},${valueToY(value)}`).join(' ')} />
        </>
      )}
    </svg>
  )
}
