/* The dialog that retires a host or device. The user chooses the tags that name it, and sees what they select before confirming. */

import { useState } from 'preact/hooks'
import { request } from '../../api/client'
import type { AlertRow, Responses } from '../../api/types'
import { useResponse } from '../../api/use_response'
import { CheckboxField, FormDialog } from '../../components/form'
import { showMessage } from '../../components/toast'
import { formatNumber, formatShortList, pluralize } from '../../lib/format'

export function RetireDialog({ alert, author, onClose }: { alert: AlertRow; author: { by?: string }; onClose: () => void }) {
  const tags = alert.tags ?? {}
  /* The subject alone may be the machine that polls many devices. */
  const [chosenTags, setChosenTags] = useState([alert.identity?.['device-tag'], alert.identity?.subject?.tag].flatMap((tag) => tag ?? []))
  const body = { tags: [Object.fromEntries(chosenTags.map((tag) => [tag, tags[tag]]))], ...author }
  const dryRun = useResponse<Responses['retireHosts']>(chosenTags.length ? '/alerts/retire' : '', '', 60_000, { ...body, 'dry-run': true })
  const preview = dryRun.value?.retired[0]
  const name = chosenTags.map((tag) => tags[tag]).join(', ')
  const retire = async () => {
    await request('POST', '/alerts/retire', body)
    showMessage(`You retired ${name}.`)
    onClose()
  }
  return (
    <FormDialog
      title="Retire all series with these tags"
      loadError={dryRun.error}
      canSubmit={!!preview}
      submitLabel={preview ? `Retire ${name}` : 'Retire'}
      onSubmit={retire}
      onClose={onClose}
    >
      {Object.entries(tags)
        .filter(([, value]) => value)
        .map(([tag, value]) => (
          <CheckboxField
            key={tag}
            name={tag}
            label={`${tag}=${value}`}
            value={chosenTags.includes(tag)}
            onChange={(isChosen) => setChosenTags(isChosen ? [...chosenTags, tag] : chosenTags.filter((other) => other !== tag))}
          />
        ))}
      <p role="status">
        {preview &&
          `This retires ${formatNumber(preview.groups)} series in ${formatShortList(preview.tasks) || 'the running rules'}, and ends ${pluralize(preview.alerts, 'open alert')}.`}
      </p>
      <p class="muted">No rule reports them as missing. They are watched again if they write more than 10 minutes from now.</p>
    </FormDialog>
  )
}
