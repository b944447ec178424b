/* The checkboxes that only chat handlers, such as Slack, have. They are checked by default for a new handler. */
import { useState } from 'preact/hooks'
import { CheckboxField } from '../components/form'
import type { Options } from './options'

const CHAT_KINDS = ['discord', 'googlechat', 'mattermost', 'rocketchat', 'slack', 'teams', 'telegram']
const SETTINGS = [
  { name: 'acknowledgements', label: 'Say who has acknowledged an alert', kinds: CHAT_KINDS },
  { name: 'threads', label: 'Reply in the thread of an alert (needs a bot token)', kinds: ['slack'] }
]

/* Returns the rendered checkboxes as `fields`, and the values to save as `changes`. `savedOptions` is undefined for a new handler. */
export function useChatSettings(kind: string, savedOptions: Options | undefined) {
  const [editedValues, setEditedValues] = useState<Record<string, boolean>>({})
  const availableSettings = SETTINGS.filter((setting) => setting.kinds.includes(kind))
  const isOn = (name: string) => editedValues[name] ?? (!savedOptions || !!savedOptions[name])
  const changes: Options = Object.fromEntries(
    availableSettings
      .filter((setting) => !savedOptions || setting.name in editedValues)
      .map((setting) => [setting.name, isOn(setting.name)])
  )
  const fields = availableSettings.map(({ name, label }) => (
    <CheckboxField
      key={name}
      name={name}
      label={label}
      value={isOn(name)}
      onChange={(value) => setEditedValues({ ...editedValues, [name]: value })}
    />
  ))
  return { fields, changes }
}
