/* The dialog that shows who would be notified of an alert with given tags. */

import { useState } from 'preact/hooks'
import type { Responses } from '../api/types'
import { useResponse } from '../api/use_response'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { Dialog } from '../components/dialog'
import { SelectField, TextField } from '../components/form'
import { Warning } from '../components/validation'
import { buildPath } from '../lib/router'
import { useTopicHandlers } from './handler_dialog'

export function RouteDialog({ onClose }: { onClose: () => void }) {
  const topics = [...new Set(useTopicHandlers()?.map((handler) => handler.topic))]
  const [chosenTopic, setChosenTopic] = useState<string>()
  const [text, setText] = useState('')
  const topic = chosenTopic ?? topics[0]
  const labels = text.match(/[^\s=]+=("[^"]*"|\S*)/g) ?? []
  const query = new URLSearchParams(labels.map((label) => ['label', label.replaceAll('"', '')]))
  const { value, error } = useResponse<Responses['showRoute']>(
    topic ? `/alerts/route${buildPath(topic)}?${query}` : '',
    'handlers silences'
  )
  return (
    <Dialog label="Who would be notified?" onClose={onClose} wide>
      <div class="padded form-fields">
        <h2 class="headline">Who would be notified?</h2>
        <div class="field-row">
          <SelectField name="topic" label="Topic" value={topic ?? ''} choices={topics.map((t) => [t, t])} onChange={setChosenTopic} />
          <TextField
            name="labels"
            label="Tags of the alert"
            help="For example: team=db level=warning task=cpu"
            value={text}
            onChange={setText}
          />
        </div>
        <ErrorBanner error={error} />
        {value && !value['reaches-somebody'] && <Warning>Nobody would be notified of this {value.level.toLowerCase()} alert.</Warning>}
        {value?.receivers.map((receiver) => (
          <p key={`${receiver.topic}/${receiver.handler}`} class={receiver.notified ? '' : 'muted'}>
            <b>{receiver.topic === topic ? receiver.handler : `${receiver.topic}/${receiver.handler}`}</b>{' '}
            {receiver.notified ? 'is notified' : 'is not notified'}
            {receiver.detail && `: ${receiver.detail}`}
          </p>
        ))}
        <div class="actions">
          <Button label="Close" onClick={onClose} />
        </div>
      </div>
    </Dialog>
  )
}
