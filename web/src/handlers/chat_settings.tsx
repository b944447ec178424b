/* The settings that only chats have. They are on in a new handler. */
import { useState } from 'preact/hooks'
import { CheckboxField } from '../components/form'
import type { Options } from './options'

const CHATS = ['discord', 'googlechat', 'mattermost', 'rocketchat', 'slack', 'teams', 'telegram']
const SETTINGS = [
  { name: 'acknowledgements', label: 'Say who has acknowledged an alert', kinds: CHATS },
  { name: 'threads', label: 'Reply in the thread of an alert (needs a bot token)', kinds: ['slack'] }
]

/* `stored` is undefined for a new handler. `changes` has the keys to save. */
export function useChatSettings(kind: string, stored: Options | undefined) {
  const [typed, setTyped] = useState<Record<string, boolean>>({})
  const offered = SETTINGS.filter((setting) => setting.kinds.includes(kind))
  const isOn = (name: string) => typed[name] ?? (!stored || !!stored[name])
  const changes: Options = Object.fromEntries(
    offered.filter((setting) => !stored || setting.name in typed).map((setting) => [setting.name, isOn(setting.name)])
  )
  const fields = offered.map(({ name, label }) => (
    <CheckboxField key={name} name={name} label={label} value={isOn(name)} onChange={(value) => setTyped({ ...typed, [name]: value })} />
  ))
  return { fields, changes }
}
