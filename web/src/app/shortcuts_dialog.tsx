/* The dialog that lists all keyboard shortcuts. */

import { useState } from 'preact/hooks'
import { Dialog } from '../components/dialog'
import { areSingleKeysEnabled, setSingleKeysEnabled } from '../lib/shortcuts'

const SHORTCUTS: [string, string][] = [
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

export function ShortcutsDialog({ onClose }: { onClose: () => void }) {
  const [isEnabled, setEnabled] = useState(areSingleKeysEnabled())
  const toggle = () => {
    setSingleKeysEnabled(!isEnabled)
    setEnabled(areSingleKeysEnabled())
  }
  return (
    <Dialog label="All keys" onClose={onClose}>
      <div class="padded">
        <h2 class="headline">All keys</h2>
        <dl>
          {SHORTCUTS.map(([key, description]) => (
            <div key={key}>
              <dt>{key.split(' ').map((part) => (part === 'then' ? ' then ' : <kbd key={part}>{part}</kbd>))}</dt>
              <dd>{description}</dd>
            </div>
          ))}
        </dl>
        <label>
          <input type="checkbox" checked={isEnabled} onChange={toggle} /> Enable single-key shortcuts
        </label>
        <div class="actions">
          <button type="button" class="button" onClick={onClose}>
            Close
          </button>
        </div>
      </div>
    </Dialog>
  )
}
