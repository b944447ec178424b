/* The controls that select the view, the range and the filter of the timeline. They are kept in the URL, under the names that the API has. */

import { Button } from '../components/button'
import { FilterInput } from '../components/filter_input'
import { navigate, route, withQuery } from '../lib/router'
import { createTimeZone, fromInputValue, getBrowserZone, toInputValue } from '../oncall/time_zone'

const PERIODS = ['12h', '24h', '3d', '7d', '30d']
const PERIODS_OF_FIGURES = ['7d', '30d', '90d', '365d']

/* Returns the selection. Its `last` is empty if the range has a beginning of its own. */
export function useReportSelection() {
  const { query } = route.use()
  const [from = '', to = ''] = ['from', 'to'].map((name) => query.get(name) ?? '').map((time) => (Date.parse(time) ? time : ''))
  const showsFigures = query.get('view') === 'figures'
  return {
    showsFigures,
    last: from ? '' : (query.get('last') ?? (showsFigures ? '30d' : '12h')),
    from,
    to,
    filter: query.get('filter') ?? ''
  }
}

export function ReportRange() {
  const selection = useReportSelection()
  const zone = createTimeZone(getBrowserZone())
  const select = (changes: Record<string, string>) => navigate(withQuery(changes), { replace: true })
  const renderTime = (name: 'from' | 'to', label: string) => (
    <label>
      {label}
      <input
        class="field"
        type="datetime-local"
        name={name}
        min="1970-01-02T00:00"
        max="2200-01-01T00:00"
        value={selection[name] && toInputValue(zone, selection[name])}
        onChange={({ currentTarget: { value, validity } }) =>
          // While a year is typed, its first digits are a time that is out of range.
          validity.valid && select({ [name]: value && fromInputValue(zone, value), last: name === 'from' ? '' : selection.last })
        }
      />
    </label>
  )
  return (
    <div class="filters report-range">
      <span class="segments">
        <Button label="Incidents" pressed={!selection.showsFigures} onClick={() => select({ view: '', last: '' })} />
        <Button label="Figures" pressed={selection.showsFigures} onClick={() => select({ view: 'figures', last: '' })} />
      </span>
      <FilterInput value={selection.filter} hint=": text, host=db-*, team=shop" />
      <span class="segments">
        {(selection.showsFigures ? PERIODS_OF_FIGURES : PERIODS).map((last) => (
          <Button
            key={last}
            label={last}
            pressed={last === selection.last && !selection.to}
            onClick={() => select({ last, from: '', to: '' })}
          />
        ))}
      </span>
      {renderTime('from', 'From')}
      {renderTime('to', 'To')}
    </div>
  )
}
