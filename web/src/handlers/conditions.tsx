/* The fields that say which alerts a handler or a contact gets, and when. */
import { useState } from 'preact/hooks'
import { FlagField, TextField } from '../components/form'
import { findOwnZone } from '../oncall/time_zone'
import { convertFilter } from './match'
import { formatDuration, joinTexts, type Options, type Typed } from './options'

/* `changes` has only the keys that the user has changed. That of an emptied field is undefined. */
export function useConditions(stored: Options, of: 'handler' | 'contact') {
  const [typed, setTyped] = useState<Typed>({})
  const suggested: Typed = {
    ...(of === 'handler' && typed.match && !stored.match && stored['always-end'] === undefined ? { 'always-end': true } : {}),
    ...(typed.hours && !stored.hours && !stored.zone ? { zone: findOwnZone() } : {})
  }
  const changed = { ...suggested, ...typed }
  const changes: Options = Object.fromEntries(
    Object.entries(changed).map(([name, value]) => [name, typeof value === 'string' ? value.trim() || undefined : value])
  )
  const expression = convertFilter(`${typed.match ?? ''}`)
  const isFilter = !!expression && expression !== changes.match
  if (isFilter) changes.match = expression
  const shown = { ...stored, ...changed }
  const bind = (name: string, label: string) => ({ name, label, set: (value: string | boolean) => setTyped({ ...typed, [name]: value }) })
  const text = (name: string, label: string, placeholder: string, about: string) => {
    const value = shown[name]
    return (
      <TextField
        {...bind(name, label)}
        placeholder={placeholder}
        about={about}
        value={typeof value === 'number' ? formatDuration(value) : joinTexts(value)}
      />
    )
  }
  const flag = (name: string, label: string) => <FlagField {...bind(name, label)} value={!!shown[name]} />
  const fields = (
    <>
      {text(
        'match',
        'Only alerts that match',
        'all alerts',
        isFilter ? `Saved as ${expression}` : 'Such as team=db host=db-* level=critical, or a lambda expression.'
      )}
      {of === 'handler' && !!shown.match && flag('always-end', 'Also send their recoveries')}
      {of === 'handler' && flag('fallback', 'Only alerts that no other handler of the topic matches')}
      <div class="pair">
        {text('hours', 'Hours', 'always', 'Such as mon-fri 08:00-18:00')}
        {!!shown.hours && text('zone', 'Time zone', 'UTC', '')}
        {of === 'handler'
          ? text('repeat', 'Repeat every', 'never', 'Such as 4h, until acknowledged')
          : text('after', 'After', 'at once', 'Such as 5m, unless acknowledged')}
      </div>
    </>
  )
  return { fields, changes }
}
