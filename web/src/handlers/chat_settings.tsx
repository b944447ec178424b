/* The settings that only chats have. They are on in a new handler. */
import { useState } from 'preact/hooks'
import { CheckboxField } from '../components/form'
import type { Options } from './options'

const CHATS = ['discord', 'googlechat', 'mattermost', 'rocketchat', 'slack', 'teams', 'telegram']
const SETTINGS = [
  { name: 'acknowledgements', label: 'Say who has acknowledged an alert', kinds: CHATS },
  { name: 'threads', label: 'Reply in the thread of an alert (needs a bot token)', kinds: ['slack'] }
]

/* `savedOptions` is undefined for a new handler. `changes` has the keys to save. */
export function useChatSettings(kind: string, savedOptions: Options | undefined) {
  const [editedValues, setEditedValues] = useState<Record<string, boolean>>({})
  const offered = SETTINGS.filter((setting) => setting.kinds.includes(kind))
  const isOn = (name: string) => editedValues[name] ?? (!savedOptions || !!savedOptions[name])
  const changes: Options = Object.fromEntries(
    offered.filter((setting) => !savedOptions || setting.name in editedValues).map((setting) => [setting.name, isOn(setting.name)])
  )
  const fields = offered.map(({ name, label }) => (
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
