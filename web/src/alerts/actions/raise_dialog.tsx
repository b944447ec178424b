/* The dialog with which a responder pages a schedule or a topic by hand. It shows who would be notified before the alert is raised. */

import { useState } from 'preact/hooks'
import { askForAuthor } from '../../account/author'
import { request } from '../../api/client'
import type { Responses, Schemas } from '../../api/types'
import { getUnanswered, keepUntilAnswered } from '../../api/unanswered'
import { useResponse } from '../../api/use_response'
import { FormDialog, SelectField, TextField } from '../../components/form'
import { showMessage } from '../../components/toast'
import { Warning } from '../../components/validation'
import { buildPath, navigate } from '../../lib/router'
import { LEVEL_CHOICES, parseLabels, usePagedTopics } from './alert_fields'

/* Returns the labels, or none while the text is incomplete. */
function parseLabelsSoFar(text: string): Record<string, string> {
  try {
    return parseLabels(text)
  } catch {
    return {}
  }
}

function RoutePreview({ topic, level, labels }: { topic: string; level: string; labels: string }) {
  const allLabels = { ...parseLabelsSoFar(labels), level }
  const query = new URLSearchParams(Object.entries(allLabels).map(([name, value]) => ['label', `${name}=${value}`]))
  const route = useResponse<Responses['showRoute']>(`/alerts/route${buildPath(topic)}?by-hand=true&${query}`, 'handlers silences').value
  if (!route) return null
  const describe = ({ handler, detail }: Schemas['RouteReceiver']) => (detail ? `${handler} (${detail})` : handler)
  if (!route['reaches-somebody']) return <Warning>Nobody would be notified: {route.receivers.map(describe).join('; ')}.</Warning>
  const notified = route.receivers.filter((receiver) => receiver.notified)
  return <p role="status">This notifies {notified.map(describe).join('; ')}.</p>
}

export function RaiseDialog({ onClose }: { onClose: () => void }) {
  const topics = usePagedTopics()
  const unanswered = new URLSearchParams(getUnanswered('raise')) // The fields of a page whose outcome is unknown.
  const [chosenTopic, setChosenTopic] = useState(unanswered.get('topic') ?? undefined)
  const [message, setMessage] = useState(unanswered.get('message') ?? '')
  const [level, setLevel] = useState(unanswered.get('level') ?? 'CRITICAL')
  const [labels, setLabels] = useState(unanswered.get('labels') ?? '')
  const topic = chosenTopic ?? topics?.[0]?.[0] ?? ''
  const raise = async () => {
    const body = { topic, message, level, labels: parseLabels(labels) }
    const author = await askForAuthor()
    if (!author) return
    const fields = new URLSearchParams({ topic, message, level, labels }).toString()
    const alert = await keepUntilAnswered('raise', fields, () =>
      request<Schemas['RaisedAlert']>('POST', '/alerts/raise', { ...body, ...author })
    )
    if (!alert['reaches-somebody']) showMessage('The alert is open, but nobody is notified.')
    else if (!alert.confirmed) showMessage('The cluster has no leader at present, so the alert has not been sent yet.')
    else showMessage('You raised the alert. It stays open until somebody ends it.')
    onClose()
    navigate(buildPath('alerts', alert.topic, alert.id))
  }
  return (
    <FormDialog
      title="Page somebody"
      isReady={!!topics}
      onSubmit={raise}
      onClose={onClose}
      canSubmit={!!topic}
      submitLabel="Raise the alert"
    >
      <TextField name="message" label="What is wrong?" value={message} onChange={setMessage} required />
      <div class="field-row">
        <SelectField name="topic" label="Who is paged" value={topic} choices={topics ?? []} onChange={setChosenTopic} />
        <SelectField name="level" label="Level" value={level} choices={LEVEL_CHOICES} onChange={setLevel} />
      </div>
      <TextField name="labels" label="Labels (optional)" placeholder="team=db" value={labels} onChange={setLabels} />
      {topic ? (
        <RoutePreview topic={topic} level={level} labels={labels} />
      ) : (
        <Warning>There is no schedule and no handler to page.</Warning>
      )}
    </FormDialog>
  )
}
