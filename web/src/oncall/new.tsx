/* A new schedule: one rotation, with the usual steps. Files have all other forms. */
import { useState } from 'preact/hooks'
import { Dialog } from '../ask'
import { now } from '../format'
import { Labelled } from '../handlers/fields'
import { list } from '../members'
import { Button, Refusal, say, useAction } from '../parts'
import { call } from '../server'
import type { OnCallAnswer } from '../types'
import { zoneOf } from './zone'

export function NewSchedule({ all, close }: { all: OnCallAnswer; close: () => void }) {
  const [texts, setTexts] = useState({
    id: all.schedules.length ? '' : 'ops',
    people: all.people.map((p) => p.id).join(', '),
    change: 'mon 09:00',
    zone: Intl.DateTimeFormat().resolvedOptions().timeZone
  })
  const [act, error] = useAction()
  const save = async () => {
    const { id, people, change, zone } = texts
    if (all.schedules.some((s) => s.id === id)) throw new Error(`There is a schedule ${id} already.`)
    const names = people.split(',').flatMap((p) => p.trim() || [])
    const unknown = names.filter((name) => !all.people.some((p) => p.id === name))
    if (unknown.length) throw new Error(`There is no person ${list(unknown)}. Add the people first.`)
    const from = new Date(zoneOf(zone).wall(now())).toISOString().slice(0, 10)
    await call('POST', '/oncall/schedules', {
      id,
      zone,
      rotations: [{ people: names, change, from }]
    })
    say(`${id} is saved. Rules can notify it now.`)
    close()
  }
  const field = (name: keyof typeof texts, label: string, about = '') => (
    <Labelled label={label} about={about}>
      {(props) => (
        <input
          {...props}
          name={name}
          required
          autocapitalize="off"
          value={texts[name]}
          onInput={(e) => setTexts({ ...texts, [name]: e.currentTarget.value })}
        />
      )}
    </Labelled>
  )
  return (
    <Dialog label="New schedule" close={close}>
      <form
        class="pad settings"
        onSubmit={(e) => {
          e.preventDefault()
          act(save)
        }}
      >
        <h2 class="big">New schedule</h2>
        {field('id', 'Name')}
        {field('people', 'People', 'In their order, with commas.')}
        {field('change', 'The next person begins', '"mon 09:00" each week, "09:00" each day.')}
        {field('zone', 'Time zone')}
        <Refusal error={error} what="Not saved." />
        <div class="acts">
          <button class="b main" type="submit">
            Save
          </button>
          <Button label="Cancel" act={close} />
        </div>
      </form>
    </Dialog>
  )
}
