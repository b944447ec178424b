/* The pages of a report: a chart by day, and a table by person. */

import type { IncidentReport } from '../api/types'
import { Avatar } from '../components/avatar'
import { Section } from '../components/section'
import { formatNumber, pluralize } from '../lib/format'
import { formatWallDay } from '../oncall/time_zone'

const MAX_LABELS = 7

type Counts = Pick<IncidentReport['days'][number], 'pages' | 'at-night'>

export const describePages = (counts: Counts): string => `${pluralize(counts.pages, 'page')}, ${formatNumber(counts['at-night'])} at night`

const findMostPages = (days: Counts[]): number => Math.max(1, ...days.map(({ pages }) => pages))

/* Each of `days` has the pages of the period that begins on it. */
type ChartProps = Pick<IncidentReport, 'days'> & { period: 'day' | 'week' }

function PageBars({ days, period }: ChartProps) {
  const most = findMostPages(days)
  const toHeight = (pages: number) => ({ height: pages ? `max(2px, ${(100 * pages) / most}%)` : 0 })
  const daysPerLabel = Math.ceil(days.length / MAX_LABELS)
  return (
    <ol class="page-days" aria-label={`Pages by ${period}`}>
      {days.map((counts, i) => {
        const day = formatWallDay(Date.parse(counts.day))
        const text = `${day}: ${describePages(counts)}`
        return (
          <li key={counts.day} title={text}>
            <span class="visually-hidden">{text}</span>
            <span class="page-count" aria-hidden="true">
              {counts.pages || ''}
            </span>
            <i class="by-day" style={toHeight(counts.pages - counts['at-night'])} />
            <i class="by-night" style={toHeight(counts['at-night'])} />
            {i % daysPerLabel === 0 && i + daysPerLabel <= days.length && <time aria-hidden="true">{day}</time>}
          </li>
        )
      })}
    </ol>
  )
}

export function PageChart({ days, period }: ChartProps) {
  return (
    <>
      <PageBars days={days} period={period} />
      <p class="muted">
        <i class="swatch by-day" /> By day <i class="swatch by-night" /> At night, 22:00 to 07:00. The highest bar is{' '}
        {pluralize(findMostPages(days), 'page')}. Recoveries and messages to team chats do not count.
      </p>
    </>
  )
}

export function PageCounts({ report: { days, receivers } }: { report: IncidentReport }) {
  if (!receivers.length) return null
  return (
    <section aria-label="Pages">
      <Section title="Pages" count={receivers.reduce((sum, { pages }) => sum + pages, 0)} />
      <div class="split">
        <div class="pane padded">
          <PageChart days={days} period="day" />
        </div>
        <div class="pane">
          <table class="data-table page-receivers" aria-label="Pages by person">
            <thead>
              <tr>
                <th>Person or handler</th>
                <th>Pages</th>
                <th>At night</th>
              </tr>
            </thead>
            <tbody>
              {receivers.map((receiver) => (
                <tr key={receiver.name}>
                  <td>
                    {receiver['is-person'] && <Avatar name={receiver.name} />}
                    <bdi>{receiver.name}</bdi>
                  </td>
                  <td>{formatNumber(receiver.pages)}</td>
                  <td>{formatNumber(receiver['at-night'])}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      </div>
    </section>
  )
}
