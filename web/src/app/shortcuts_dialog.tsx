/* All keys. */
import { useState } from 'preact/hooks'
import { Dialog } from '../components/prompt'
import { singleKeys } from '../lib/shortcuts'

const KEYS: [string, string][] = [
  ['/', 'find anything'],
  ['g then a s l t d o c', 'go to a screen'],
  ['j k', 'next, previous row; arrows too'],
  ['Enter', 'open'],
  ['Esc', 'back'],
  ['f', 'filter the list'],
  ['x', 'select several rows'],
  ['a', 'acknowledge'],
  ['s', 'silence'],
  ['w', 'show why the alert fired'],
  ['y', 'copy the link'],
  ['r', 'send again'],
  ['n', 'new silence, new rule'],
  ['e v', 'edit a rule, its versions'],
  ['Ctrl Enter', 'submit the form'],
  ['m', 'switch to another member'],
  ['?', 'this list']
]

export function KeyList({ close }: { close: () => void }) {
  const [on, setOn] = useState(singleKeys())
  return (
    <Dialog label="All keys" close={close}>
      <div class="pad">
        <h2 class="big">All keys</h2>
        <dl>
          {KEYS.map(([key, what]) => (
            <div key={key}>
              <dt>{key.split(' ').map((k) => (k === 'then' ? ' then ' : <kbd key={k}>{k}</kbd>))}</dt>
              <dd>{what}</dd>
            </div>
          ))}
        </dl>
        <label>
          <input type="checkbox" checked={on} onChange={() => setOn(singleKeys(!on))} /> Enable single-key shortcuts
        </label>
        <div class="acts">
          <button type="button" class="b" onClick={close}>
            Close
          </button>
        </div>
      </div>
    </Dialog>
  )
}
