/* A section of a list, with a title, an optional count and note, and the headings of its columns. */

import type { ComponentChildren } from 'preact'
import { formatNumber } from '../lib/format'

export function Section({
  title,
  count,
  note,
  columns,
  children
}: {
  title: string
  count?: number | string | undefined
  note?: ComponentChildren
  columns?: [string, string]
  children?: ComponentChildren
}) {
  return (
    <>
      <div class={columns ? 'section-header with-columns' : 'section-header'}>
        <h2>
          {title} {count !== undefined && <span class="muted">{typeof count === 'number' ? formatNumber(count) : count}</span>}
          {note && <span class="muted"> {note}</span>}
        </h2>
        {columns?.map((column) => (
          <span key={column}>{column}</span>
        ))}
      </div>
      {children}
    </>
  )
}
