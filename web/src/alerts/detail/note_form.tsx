/* The form by which the user who has acknowledged an alert or an incident adds a note. */

import { useState } from 'preact/hooks'
import type { AlertRow } from '../../api/types'
import type { RunAction } from '../../api/use_action'
import { handleSubmit } from '../../lib/submit'
import { acknowledge } from '../actions/acknowledge'

export function NoteForm({ alert, runAction }: { alert: AlertRow; runAction: RunAction }) {
  const [note, setNote] = useState('')
  return (
    <form class="note-form" onSubmit={handleSubmit(() => runAction(() => acknowledge([alert], note).then(() => setNote(''))))}>
      <input
        class="field"
        aria-label="Note"
        placeholder="Add a note for your team"
        maxLength={1000}
        value={note}
        onInput={(event) => setNote(event.currentTarget.value)}
      />
      <button class="button" type="submit" disabled={!note.trim()}>
        Save
      </button>
    </form>
  )
}
