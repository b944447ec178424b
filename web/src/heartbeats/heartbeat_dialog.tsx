/* The dialog that declares, changes or deletes a heartbeat, and shows the command that pings it. */

import { useState } from 'preact/hooks'
import { LEVEL_CHOICES, parseLabels, usePagedTopics } from '../alerts/actions/alert_fields'
import { API_URL, ignoreNotFound } from '../api/client'
import { currentUser } from '../api/session'
import type { Heartbeat, Responses } from '../api/types'
import { useResponse } from '../api/use_response'
import { FieldError } from '../components/field_errors'
import { FormDialog, SelectField, TextField } from '../components/form'
import { ExternalLink } from '../components/links'
import { confirmAction } from '../components/prompt'
import { showMessage } from '../components/toast'
import { confirmPageEffects, describeLostPages } from '../handlers/page_effects'
import { NO_VERSION, requestIfVersion, SourceNotice, useStoredDefinition } from '../handlers/stored_definition'
import { buildPath } from '../lib/router'
import { getBrowserZone } from '../oncall/time_zone'

/* The texts in the form's fields. With `cron`, the field `interval` has the grace time. */
type Draft = Record<'id' | 'interval' | 'cron' | 'zone' | 'topic' | 'level' | 'message' | 'labels' | 'match', string>

const getHeartbeatPath = (name: string): string => buildPath('alerts', 'heartbeats', name)

const toDraft = (heartbeat: Heartbeat | undefined, defaultTopic: string): Draft => ({
  id: heartbeat?.id ?? '',
  interval: heartbeat?.interval ?? heartbeat?.grace ?? '',
  cron: heartbeat?.cron ?? '',
  zone: heartbeat?.cron ? (heartbeat.zone ?? 'UTC') : getBrowserZone(),
  topic: heartbeat?.topic ?? defaultTopic,
  level: heartbeat?.level ?? 'CRITICAL',
  message: heartbeat?.message ?? '',
  labels: Object.entries(heartbeat?.labels ?? {})
    .map(([name, value]) => `${name}=${/^[^\s"]+$/.test(value) ? value : JSON.stringify(value)}`)
    .join(' '),
  match: heartbeat?.match?.join(', ') ?? ''
})

function formatPingCommand(name: string): string {
  const login = currentUser.value?.authentication ? '-H "Authorization: Bearer $TOKEN" ' : ''
  return `curl -fsS --retry 5 --retry-connrefused ${login}${location.origin}${API_URL}${buildPath('alerts', 'ping', name || 'NAME')}`
}

export function HeartbeatDialog(props: { editedName: string | undefined; usedNames: string[]; onClose: () => void }) {
  const { editedName, usedNames, onClose } = props
  const stored = useStoredDefinition<Heartbeat>('heartbeats', editedName ?? '', getHeartbeatPath(editedName ?? ''))
  const topics = usePagedTopics()
  const [edits, setEdits] = useState<Partial<Draft>>({})
  const draft = { ...toDraft(stored.value, topics?.[0]?.[0] ?? ''), ...edits }
  const hasCron = draft.cron.trim() !== ''
  const isReady = !!topics && (!editedName || !!stored.value)
  const getFieldProps = (name: keyof Draft) => ({
    name,
    value: draft[name],
    onChange: (value: string) => setEdits({ ...edits, [name]: value })
  })
  const save = async () => {
    const id = draft.id.trim()
    if (!editedName && usedNames.includes(id)) throw new FieldError('id', 'A heartbeat with this name exists already.')
    const match = draft.match.trim() ? [draft.match] : []
    const { interval, cron, zone, ...others } = draft
    const timing = hasCron ? { cron, zone, grace: interval } : { interval }
    const body = { ...others, ...timing, id, labels: parseLabels(draft.labels), match }
    if (editedName && !(await confirmPageEffects({ heartbeats: { [id]: body } }))) return
    if (editedName) await stored.change('PUT', getHeartbeatPath(id), body)
    else await requestIfVersion(id, NO_VERSION, 'PUT', getHeartbeatPath(id), body)
    showMessage(`The heartbeat ${id} was saved.`)
    onClose()
  }
  const remove = async (name: string) => {
    const lost = await describeLostPages({ heartbeats: { [name]: null } })
    if (!(await confirmAction(`Delete ${name}`, `Nobody is alerted any more when its pings stop.${lost}`))) return
    await stored.change('DELETE', getHeartbeatPath(name)).catch(ignoreNotFound)
    showMessage(`The heartbeat ${name} is deleted.`)
    onClose()
  }
  const hasUnlistedTopic = !topics?.some(([topic]) => topic === draft.topic)
  // The name may also be that of a schedule or a person, which only the server can resolve.
  const routePath = hasUnlistedTopic && draft.topic ? `/alerts/route${buildPath(draft.topic)}?by-hand=true` : ''
  const receivers = useResponse<Responses['showRoute']>(routePath, 'handlers').value?.receivers
  const notifiesNobody = !draft.topic || receivers?.length === 0
  return (
    <FormDialog
      title={editedName ? `Heartbeat ${editedName}` : 'New heartbeat'}
      isReady={isReady}
      loadError={stored.error}
      onSubmit={save}
      onClose={onClose}
      canSubmit={!!draft.topic}
      otherActions={{ 'Delete…': !!editedName && (() => remove(editedName)) }}
    >
      <SourceNotice folder="heartbeats" id={editedName ?? ''} />
      <div class="field-row">
        {!editedName && <TextField {...getFieldProps('id')} label="Name" placeholder="backup" required />}
        <TextField
          {...getFieldProps('interval')}
          label="Alert after"
          help={hasCron ? 'The time from the start of a run to its ping, such as 1h.' : 'The time without a ping: 26h for a nightly job.'}
          required
        />
      </div>
      <div class="field-row">
        <TextField {...getFieldProps('cron')} label="Times of the job, as in its crontab (optional)" placeholder="0 2 * * mon-fri" />
        {hasCron && <TextField {...getFieldProps('zone')} label="Time zone of the job" required />}
      </div>
      <div class="field-row">
        <SelectField
          {...getFieldProps('topic')}
          label="Who is alerted"
          help={notifiesNobody ? 'Nobody would be notified. Add a handler or a schedule.' : ''}
          choices={hasUnlistedTopic ? [[draft.topic, draft.topic], ...(topics ?? [])] : (topics ?? [])}
        />
        <SelectField {...getFieldProps('level')} label="Level" choices={LEVEL_CHOICES} />
      </div>
      <TextField {...getFieldProps('message')} label="Message (optional)" placeholder="The backup has not run" />
      <TextField {...getFieldProps('labels')} label="Labels (optional)" placeholder="team=db" />
      <TextField
        {...getFieldProps('match')}
        label="Posted alerts that count as pings (optional)"
        help="To watch Prometheus, write alertname=Watchdog."
      />
      <p>
        A job pings it with <code style={{ overflowWrap: 'anywhere' }}>{formatPingCommand(draft.id.trim())}</code>
      </p>
      {currentUser.value?.authentication && (
        <p class="muted">
          For $TOKEN, create a token with the permission post_alerts under <ExternalLink href="/account">Account</ExternalLink>.
        </p>
      )}
    </FormDialog>
  )
}
