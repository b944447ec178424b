/* The screen "Silences": the current and future silences, which can be extended or ended. */

import { useRef, useState } from 'preact/hooks'
import { ApiError, deleteResource, request } from '../api/client'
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

/* Returns the silence as the server has it now, or undefined. A silence has no version, so the console compares it before a change. */
const fetchSilence = async (id: string): Promise<Silence | undefined> =>
  (await request<SilenceList>('GET', '/alerts/silences')).silences.find((silence) => silence.id === id)

/* Stores the silence with the changes. Throws unless the server's has the `expected` end, or with null is deleted. */
async function replaceSilence(silence: Silence, expected: number | null, changes: Partial<Silence> = {}): Promise<unknown> {
  const present = await fetchSilence(silence.id)
  const replacement = { ...(present ?? silence), ...changes }
  const end = present ? Date.parse(present.expires ?? '') : null
  // An unanswered attempt may have moved the end already.
  if (end !== expected && end !== Date.parse(changes.expires ?? ''))
    throw new ApiError(409, `Somebody has ${present ? 'changed' : 'ended'} this silence meanwhile.`)
  return request('POST', '/alerts/silences', replacement)
}

async function extendSilence(silence: Silence): Promise<void> {
  const { id, expires = '' } = silence
  const from = Math.max(now(), Date.parse(expires))
  // The repetition of an unanswered attempt asks for the same end.
  const asked = Number(getUnanswered(`extend ${id}`))
  const end = asked >= from && asked < from + 2 * HOUR ? asked : from + 2 * HOUR
  const changes = { expires: new Date(end).toISOString() }
  await keepUntilAnswered(`extend ${id}`, String(end), () => replaceSilence(silence, Date.parse(expires), changes))
  showMessage(
    `The silence now lasts ${describePeriod(changes)}.`,
    end > Date.parse(expires) ? () => replaceSilence(silence, end, { expires }) : undefined
  )
}

async function endSilence(silence: Silence): Promise<void> {
  const ended = await fetchSilence(silence.id)
  await deleteResource(`/alerts/silences/${silence.id}`)
  showMessage(`The silence for ${describeSilence(silence)} has ended.`, ended && (() => replaceSilence(ended, null)))
}

export function SilencesScreen() {
  const filter = route.use().query.get('filter') ?? ''
  const [limit, setLimit] = useState(100)
  const response = useResponse<SilenceList>(`/alerts/silences?${new URLSearchParams({ limit: `${limit}`, filter })}`, 'silences alerts')
  const [runAction, error] = useAction()
  const lastList = useRef<SilenceList | undefined>(undefined) // The previous list stays visible while the next one loads.
  lastList.current = response.value ?? lastList.current
  const { silences: listedSilences = [], total = 0, hits = 0, 'acknowledged-hits': acknowledged = 0 } = lastList.current ?? {}
  useTitle('Silences')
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
