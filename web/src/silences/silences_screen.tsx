/* The screen "Silences": the current and future silences, which can be extended or ended. */

import { useRef, useState } from 'preact/hooks'
import { deleteResource, request } from '../api/client'
import { mayRespond } from '../api/session'
import type { Silence, SilenceList } from '../api/types'
import { getUnanswered, keepUntilAnswered } from '../api/unanswered'
import { useAction } from '../api/use_action'
import { useResponse } from '../api/use_response'
import { Avatar } from '../components/avatar'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { EmptyState } from '../components/empty_state'
import { FilterInput } from '../components/filter_input'
import { useTitle } from '../components/page_title'
import { showMessage } from '../components/toast'
import { formatDuration, formatLevel, formatNumber, HOUR, now, pluralize } from '../lib/format'
import { navigate, route } from '../lib/router'
import { describeSilence } from './conditions'
import { describePeriod } from './period'

/* Returns a listed silence without what the list adds to it, which the server refuses in a definition. */
const getDefinition = ({ hits, state, terms, 'alert-names': names, ...definition }: Silence): Silence => definition

export function SilencesScreen() {
  const filter = route.use().query.get('filter') ?? ''
  const [limit, setLimit] = useState(100)
  const response = useResponse<SilenceList>(`/alerts/silences?${new URLSearchParams({ limit: `${limit}`, filter })}`, 'silences alerts')
  const [runAction, error] = useAction()
  const lastList = useRef<SilenceList | undefined>(undefined) // The previous list stays visible while the next one loads.
  lastList.current = response.value ?? lastList.current
  const { silences: listedSilences = [], total = 0, hits = 0, 'acknowledged-hits': acknowledged = 0 } = lastList.current ?? {}
  useTitle('Silences')
  const extendSilence = (silence: Silence) => {
    const from = Math.max(now(), Date.parse(silence.expires ?? ''))
    // An unanswered attempt may have moved the end already, so its repetition asks for the same end.
    const name = `extend ${silence.id}`
    const asked = Number(getUnanswered(name))
    const end = asked >= from && asked < from + 2 * HOUR ? asked : from + 2 * HOUR
    const extended = { ...getDefinition(silence), expires: new Date(end).toISOString() }
    return keepUntilAnswered(name, String(end), () => request('POST', '/alerts/silences', extended))
  }
  const endSilence = async (silence: Silence) => {
    await deleteResource(`/alerts/silences/${silence.id}`)
    showMessage(`The silence for ${describeSilence(silence)} has ended.`, () => request('POST', '/alerts/silences', getDefinition(silence)))
  }
  return (
    <main>
      <div class="screen-header">
        <h1>
          {!lastList.current
            ? 'Silences'
            : filter
              ? pluralize(total, 'silence')
              : total
                ? `${pluralize(total, 'silence')} ${total === 1 ? 'matches' : 'match'} ${pluralize(hits, 'open alert')}`
                : 'Nothing is silenced'}
        </h1>
        {(total > 10 || filter) && <FilterInput value={filter} />}
        {mayRespond() && <Button primary shortcut="n" label="New silence" onClick={() => navigate('/silences/new')} />}
        {acknowledged > 0 && !filter && (
          <p class="muted subtitle">The list of alerts shows {formatNumber(acknowledged)} of them as acknowledged.</p>
        )}
      </div>
      <ErrorBanner error={error ?? response.error} />
      {lastList.current && !total && !filter && (
        <EmptyState icon="Silences">
          A silence stops the notifications of matching alerts for a time, for example during maintenance.
        </EmptyState>
      )}
      {total > listedSilences.length && <p class="padded muted">Showing the {formatNumber(listedSilences.length)} that end first.</p>}
      {listedSilences.length > 0 && (
        <table class="data-table stacks-on-phone">
          <thead>
            <tr>
              <th>Matches</th>
              <th class="desktop-only">Open alerts</th>
              <th>Active</th>
              <th class="desktop-only">Reason</th>
              <th class="desktop-only">Created by</th>
              <th>
                <span class="visually-hidden">Actions</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {listedSilences.map((silence) => (
              <tr key={silence.id}>
                <td class="mono">
                  {describeSilence(silence)}{' '}
                  {silence.levels && silence.levels.length < 3 && <span class="muted">{silence.levels.map(formatLevel).join(', ')}</span>}
                </td>
                <td class="desktop-only">{formatNumber(silence.hits ?? 0)}</td>
                <td>
                  {describePeriod(silence)}
                  {silence.state === 'pending' && <span class="muted"> (not active now)</span>}
                  {silence.expires && Date.parse(silence.expires) - now() < HOUR / 4 && (
                    <b> ends in {formatDuration(Date.parse(silence.expires) - now())}</b>
                  )}
                  <p class="phone-only muted">{[silence.author, silence.comment].filter(Boolean).join(': ')}</p>
                </td>
                <td class="desktop-only message">{silence.comment}</td>
                <td class="desktop-only message">
                  {silence.author && <Avatar name={silence.author} />}
                  {silence.author}
                </td>
                <td class="align-right">
                  {mayRespond() && (
                    <span class="group">
                      {silence.expires && !silence.until && (
                        <Button label="Extend by 2 h" onClick={() => runAction(() => extendSilence(silence))} />
                      )}
                      <Button label="End it" onClick={() => runAction(() => endSilence(silence))} />
                    </span>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {total > listedSilences.length && limit < 1000 && (
        <p class="padded">
          <Button label="Show more" onClick={() => setLimit(1000)} />
        </p>
      )}
    </main>
  )
}
