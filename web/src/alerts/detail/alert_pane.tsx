/* The pane that shows one alert: its state and buttons, followed by the sections with its details. */

import { getUserName } from '../../account/author'
import { mayRespond } from '../../api/session'
import type { AlertRow } from '../../api/types'
import { useAction } from '../../api/use_action'
import { useResponse } from '../../api/use_response'
import { ErrorBanner, ResponseStatus } from '../../components/banners'
import { Button } from '../../components/button'
import { LevelIcon } from '../../components/level_icon'
import { linkify } from '../../components/links'
import { copyLink } from '../../lib/clipboard'
import { formatAge, formatLevel, formatNumber, formatTime } from '../../lib/format'
import { buildPath, getPreviousUrl, navigate, withQuery } from '../../lib/router'
import { getNewSilenceUrl } from '../../silences/terms'
import { acknowledge, unacknowledge } from '../actions/acknowledge'
import { EndButtons } from '../actions/end_buttons'
import { getAlertName, getAlertSummary } from '../alert_names'
import { AlertSections } from './alert_sections'
import { ResponderNotes } from './description'
import { NoteForm } from './note_form'
import { CurrentValue } from './values_section'

export const AlertTitle = ({ text }: { text: string }) => (
  <h1 class={text.length > 80 ? 'long' : ''}>
    <bdi>{text}</bdi>
  </h1>
)

/* If the user came from the list, the link goes back in the history, which restores the scroll position. */
export const BackToAlerts = () => (
  <a
    class="back-link"
    href={withQuery({ fold: '' }, '/')}
    onClick={(event) => {
      if (!/^\/(\?(?!.*fold=)|$)/.test(getPreviousUrl() ?? '')) return
      event.preventDefault()
      history.back()
    }}
  >
    ‹ Alerts
  </a>
)

/* `alert.by` is the alert's acknowledgement, if it has one. `alert.fold` is set if the row groups several alerts. */
function AlertHeader({ alert, name, text }: { alert: AlertRow; name: string; text: string }) {
  const [runAction, error] = useAction()

  const isOpen = alert.level !== 'OK'
  const handover = alert.handover ? `, handed to ${alert.handover.to} by ${alert.handover.by}` : ''
  const status = alert.by ? `acknowledged by ${alert.by.name}` : alert['silenced-by']?.length ? 'silenced' : `not acknowledged${handover}`
  const levelSince = isOpen ? alert['level-since'] : alert.ended
  return (
    <div class={`padded alert-header is-${alert.level}`}>
      <p class="alert-state">
        <LevelIcon level={alert.level} size={16} />
        <span>
          {formatLevel(alert.level)} {levelSince && `for ${formatAge(levelSince)}`}
          {isOpen && `, ${status}`}
        </span>
        <span class="muted">since {formatTime(levelSince, { withSeconds: true })}</span>
      </p>
      <AlertTitle text={name} />
      <p class="details">
        {linkify(text)} {isOpen && !alert.fold && <CurrentValue alert={alert} />}
      </p>
      {alert.expired && <p class="muted">Its sender no longer reports it, so it has expired. The problem may still exist.</p>}
      {alert['last-repeated'] && <p class="muted">Its sender last repeated it {formatAge(alert['last-repeated'])} ago.</p>}
      {alert.condition && <p class="muted">The rule {alert.condition}.</p>}
      <ResponderNotes alert={alert} />
      {isOpen && mayRespond() && (
        <div class="actions action-bar">
          {alert.by?.name === getUserName() ? (
            <Button primary label="Unacknowledge" onClick={() => runAction(() => unacknowledge(alert))} />
          ) : (
            <Button
              primary
              shortcut="a"
              label={alert.by ? 'Take over' : 'Acknowledge'}
              onClick={() => runAction(() => acknowledge([alert]))}
            />
          )}
          <Button
            shortcut="s"
            label={alert.fold ? `Silence ${formatNumber(alert.count)}…` : 'Silence…'}
            onClick={() => navigate(getNewSilenceUrl([alert]))}
          />
          <EndButtons alert={alert} runAction={runAction} />
          <Button shortcut="y" label="Copy link" onClick={copyLink} />
        </div>
      )}
      {alert.by && alert.by.name === getUserName() && mayRespond() && <NoteForm alert={alert} runAction={runAction} />}
      <ErrorBanner error={error} title="The action failed." />
    </div>
  )
}

export function AlertPane({ topic, id, row }: { topic: string; id: string; row: AlertRow | undefined }) {
  const response = useResponse<AlertRow>(`/alerts/events${buildPath(topic, id)}`, 'alerts silences deliveries')

  const alert = response.value ?? row
  const isUnknown = !alert && response.error?.status === 404
  return (
    <article>
      <BackToAlerts />
      <ResponseStatus response={{ ...response, value: undefined, error: response.error?.status === 404 ? undefined : response.error }} />
      {isUnknown && (
        <div class="padded">
          <AlertTitle text={id} />
          <p>It is not open, and nothing more is known of it.</p>
        </div>
      )}
      {alert && <AlertHeader alert={alert} name={getAlertName(alert)} text={getAlertSummary(alert)} />}
      {(alert || isUnknown) && <AlertSections topic={topic} id={id} alert={alert} />}
    </article>
  )
}
