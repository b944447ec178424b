/* Arranges the sections below the header of an alert, and has the two small ones: related alerts, and the alert's origin. */

import { useState } from 'preact/hooks'
import type { AlertList, AlertRow } from '../../api/types'
import { useResponse } from '../../api/use_response'
import { useMembers } from '../../cluster/use_members'
import { Button } from '../../components/button'
import { LevelIcon } from '../../components/level_icon'
import { ExternalLink } from '../../components/links'
import { formatAge, formatNumber } from '../../lib/format'
import { buildPath } from '../../lib/router'
import { formatFilterTerm } from '../../silences/terms'
import { getAlertName, getAlertSummary, getTaskId } from '../alert_names'
import { getAlertUrl, getScopeSearch } from '../alert_urls'
import { HtmlDetails, PlainDescription } from './description'
import { EscalationSection } from './escalation_section'
import { HistorySection } from './history_section'
import { ReceiversSection } from './receivers_section'
import { ValuesSection } from './values_section'

/* Lists the other open alerts about the same subject, such as a host. */
function RelatedAlerts({ alert }: { alert: AlertRow }) {
  const { tag, value } = alert.identity?.subject ?? {}
  const response = useResponse<AlertList>(
    tag ? `/alerts/events?${new URLSearchParams({ filter: formatFilterTerm(tag, value ?? ''), limit: '6' })}` : '',
    'alerts'
  )
  const others = response.value?.events.filter((other) => other.id !== alert.id || other.topic !== alert.topic)
  if (!others?.length) return null
  return (
    <div class="section">
      <h2>
        <span>
          Also open on <bdi>{value}</bdi>
        </span>
      </h2>
      {others.map((other) => (
        <a key={getAlertUrl(other)} class="block-link related-alert" href={getAlertUrl(other, getScopeSearch())}>
          <LevelIcon level={other.level} /> <b>{getAlertName(other)}</b> {getAlertSummary(other)}{' '}
          <span class="muted">{formatAge(other['level-since'])}</span>
        </a>
      ))}
    </div>
  )
}

interface TopicOwners {
  topics: { owners: { id: string; 'api-address'?: string }[] }[]
}

function TagChips({ tags = {} }: { tags?: Record<string, string> | undefined }) {
  const [limit, setLimit] = useState(20)
  const all = Object.entries(tags)
  return (
    <p class="chips">
      {all.slice(0, limit).map(([tag, value]) => (
        <a key={tag} class="chip" href={`/?${new URLSearchParams({ filter: formatFilterTerm(tag, value) })}`}>
          {tag}={value}
        </a>
      ))}
      {all.length > limit && <Button label={`All ${formatNumber(all.length)} tags`} onClick={() => setLimit(all.length)} />}
    </p>
  )
}

function OriginSection({ alert }: { alert: AlertRow }) {
  const { topic } = alert
  // The first owner of a topic sends its notifications.
  const deliveringMember = useResponse<TopicOwners>(`/cluster/topics?topic=${encodeURIComponent(topic)}`, 'members').value?.topics[0]
    ?.owners[0]
  const members = useMembers()
  return (
    <div class="section">
      <h2>Comes from</h2>
      <TagChips tags={alert.tags} />
      <p>
        {getTaskId(alert) ? (
          <>
            Task <a href={buildPath('rules', getTaskId(alert))}>{alert.task}</a>,{' '}
          </>
        ) : (
          /^http/.test(`${alert.fields?.generatorURL}`) && (
            <>
              <ExternalLink href={`${alert.fields?.generatorURL}`}>Why did it fire?</ExternalLink>,{' '}
            </>
          )
        )}
        {!getTaskId(alert) && typeof alert.fields?.cell === 'string' && `from cell ${alert.fields.cell}, `}
        {alert.cell?.url && /^http/.test(alert.cell.url) && (
          <>
            <ExternalLink href={alert.cell.url.replace(/\/$/, '') + buildPath('alerts', topic, alert.id)}>Why did it fire?</ExternalLink>,{' '}
          </>
        )}
        {alert.cell && `from cell ${alert.cell.number}, `}
        topic <a href={`/?${new URLSearchParams({ filter: `topic=${topic}` })}`}>{topic}</a>
        {deliveringMember &&
          `, delivered by ${members?.find((member) => member.id === deliveringMember.id)?.name ?? deliveringMember['api-address']}`}
      </p>
    </div>
  )
}

/* `alert` is undefined if only the history of the alert is known. */
export function AlertSections({ topic, id, alert }: { topic: string; id: string; alert: AlertRow | undefined }) {
  if (!alert) return <HistorySection alert={{ topic, id }} />
  return (
    <>
      <EscalationSection alert={alert} />
      {alert['details-format'] === 'html' ? (
        <HtmlDetails text={alert.details} />
      ) : (
        alert['details-format'] && <PlainDescription alert={alert} />
      )}
      <ValuesSection alert={alert} />
      <ReceiversSection alert={alert} />
      <HistorySection alert={alert} />
      <RelatedAlerts alert={alert} />
      <OriginSection alert={alert} />
    </>
  )
}
