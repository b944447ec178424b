/* Shows the server's hints about saved definitions. A hint is a suspicion, such as that a rule names a tag that its data do not have. */

import { useState } from 'preact/hooks'
import type { Responses } from '../api/types'
import { useResponse } from '../api/use_response'
import { formatNumber, MINUTE } from '../lib/format'
import { buildPath } from '../lib/router'
import { Button } from './button'
import { LevelIcon } from './level_icon'

const MAX_SHOWN = 10

/* Returns the hints about all definitions of a kind, or only those about the task `task`. They are undefined while they load. */
export function useHints(kind: string | undefined, task = '') {
  const query = new URLSearchParams({ task, series: `${kind === 'task'}` })
  // The server reads recent data for this request, so it is repeated only rarely.
  const { value } = useResponse<Responses['listHints']>(kind ? `/definitions/check?${query}` : '', '', 2 * MINUTE)
  return value?.hints.filter((hint) => hint.kind === kind)
}

export function Hints({ kind, task }: { kind: 'task' | 'handler' | 'schedule'; task?: string }) {
  const [showsAll, setShowsAll] = useState(false)
  const hints = useHints(kind, task) ?? []
  return (
    <>
      {hints.slice(0, showsAll ? undefined : MAX_SHOWN).map(({ id, line, message }) => (
        <p key={`${id} ${line} ${message}`} class="banner">
          <LevelIcon level="INFO" decorative />
          <span>
            Hint for {kind === 'task' && !task ? <a href={buildPath('rules', id)}>{id}</a> : id}
            {line ? `, line ${line}` : ''}: {message}
          </span>
        </p>
      ))}
      {!showsAll && hints.length > MAX_SHOWN && (
        <p class="padded">
          <Button label={`All ${formatNumber(hints.length)} hints`} onClick={() => setShowsAll(true)} />
        </p>
      )}
    </>
  )
}
