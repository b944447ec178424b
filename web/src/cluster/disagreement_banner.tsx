/* The banner that appears when two members of the cluster disagree. It shows what each of them sees. */

import type { Member } from '../api/types'
import { formatList, LEVELS, pluralize } from '../lib/format'
import { getUrlOnMember } from '../lib/router'
import { getMemberName } from './member_names'
import type { Disagreement } from './use_disagreement'
import { useMembers } from './use_members'

const LEVEL_NOUNS = { CRITICAL: 'critical alert', WARNING: 'warning', INFO: 'notice' }

function describeOpenAlerts(member: Member): string {
  const open = LEVELS.filter((l) => member.open?.[l]).map((l) => pluralize(member.open?.[l] ?? 0, LEVEL_NOUNS[l]))
  return !member.open ? '' : open.length ? `${formatList(open)} open, ` : 'no open alert, '
}

export function DisagreementBanner({ disagreement: { own, other } }: { disagreement: Disagreement }) {
  const members = useMembers() ?? []
  const describeReach = (member: Member): string => {
    const names = members.filter((peer) => peer.id !== member.id && member.reaches?.includes(peer.id)).map(getMemberName)
    return names.length ? `reaches ${formatList(names)}` : 'reaches nobody else'
  }
  return (
    <div class="padded" role="alert">
      <h1 class="error-text">{getMemberName(other)} does not agree</h1>
      <dl class="member-views">
        {[own, other].map((member) => (
          <div key={member.id}>
            <dt>{getMemberName(member)}</dt>
            <dd>
              {describeOpenAlerts(member)}
              {describeReach(member)} {member === other && <a href={getUrlOnMember(other['api-address'] ?? '')}>See it there</a>}
            </dd>
          </div>
        ))}
      </dl>
    </div>
  )
}
