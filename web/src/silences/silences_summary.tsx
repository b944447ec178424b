/* The note in the heading of the silenced alerts, such as "by 4 silences, the next ends at 04:00". */

import { SILENCES_PATH, type SilenceList } from '../api/types'
import { useResponse } from '../api/use_response'
import { formatDuration, formatTime, now, pluralize } from '../lib/format'

export function SilencesSummary() {
  // These silences are in effect now ('holds'), and match at least one open alert (`hits`).
  const active =
    useResponse<SilenceList>(SILENCES_PATH, 'silences').value?.silences.filter((silence) => silence.state === 'holds' && silence.hits) ?? []
  const nextExpiry = active
    .map((silence) => silence.expires ?? '')
    .filter(Boolean)
    .sort()[0]
  const remainingMs = Date.parse(nextExpiry ?? '') - now()
  return active.length ? (
    <>
      by {pluralize(active.length, 'silence')}
      {nextExpiry &&
        (remainingMs < 900_000 ? (
          <b>
            , {active.length > 1 ? 'one' : 'it'} ends in {formatDuration(remainingMs)}
          </b>
        ) : (
          `, the next ends at ${formatTime(nextExpiry)}`
        ))}
    </>
  ) : null
}
