/* Warns that a new silence will miss some rules, because their alerts lack its tags. A deadman that groups only by host has no tag dc,
 * for example. The user can choose to add a second silence, which names the matching hosts. */

import type { SilencePreview } from '../api/types'
import { CheckboxField } from '../components/form'
import { Warning } from '../components/validation'
import { formatList, formatShortList } from '../lib/format'
export function MissedRules({
  missed,
  shouldSilenceHosts,
  onChange
}: {
  missed: NonNullable<SilencePreview['missed']>
  shouldSilenceHosts: boolean
  onChange: (shouldSilenceHosts: boolean) => void
}) {
  return (
    <Warning>
      <span>
        The alerts of {formatShortList(missed.tasks)} have no tag {formatList(missed.tags)}, so this silence does not match them.
      </span>
      {missed.silence && (
        <CheckboxField
          name="by-host"
          label={`Also silence these hosts by name: ${formatShortList(missed.hosts)}`}
          value={shouldSilenceHosts}
          onChange={onChange}
        />
      )}
    </Warning>
  )
}
