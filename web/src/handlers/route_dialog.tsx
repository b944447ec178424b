/* The dialog that shows who would be notified of an alert with given tags. */
import { useState } from 'preact/hooks'
import { useAnswer } from '../api/client'
import type { Responses } from '../api/types'
import { Button, Refusal } from '../components/button'
import { ChoiceField, TextField } from '../components/form'
import { Dialog } from '../components/prompt'
import { Warning } from '../components/validation'
import { path } from '../lib/router'
import { useTopicHandlers } from './handler_dialog'

export function RouteDialog({ close }: { close: () => void }) {
  const topics = [...new Set(useTopicHandlers()?.map((h) => h.topic))]
  const [chosen, setTopic] = useState<string>()
  const [text, setText] = useState('')
  const topic = chosen ?? topics[0]
  const labels = text.match(/[^\s=]+=("[^"]*"|\S*)/g) ?? []
  const query = new URLSearchParams(labels.map((label) => ['label', label.replaceAll('"', '')]))
  const { value, error } = useAnswer<Responses['showRoute']>(topic ? `/alerts/route${path(topic)}?${query}` : '', 'handlers silences')
  return (
    <Dialog label="Who would be notified?" close={close} wide>
      <div class="pad settings">
        <h2 class="big">Who would be notified?</h2>
        <div class="pair">
          <ChoiceField name="topic" label="Topic" value={topic ?? ''} choices={topics.map((t) => [t, t])} set={setTopic} />
          <TextField
            name="labels"
            label="Tags of the alert"
            about="For example: team=db level=warning task=cpu"
            value={text}
            set={setText}
          />
        </div>
        <Refusal error={error} />
        {value && !value['reaches-somebody'] && <Warning>Nobody would be notified of this {value.level.toLowerCase()} alert.</Warning>}
        {value?.receivers.map((r) => (
          <p key={`${r.topic}/${r.handler}`} class={r.notified ? '' : 'muted'}>
            <b>{r.topic === topic ? r.handler : `${r.topic}/${r.handler}`}</b> {r.notified ? 'is notified' : 'is not notified'}
            {r.detail && `: ${r.detail}`}
          </p>
        ))}
        <div class="acts">
          <Button label="Close" act={close} />
        </div>
      </div>
    </Dialog>
  )
}
