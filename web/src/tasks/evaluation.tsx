/* Explains why an alert did or did not fire at a given time: in one sentence, in a plot, and in a table of its conditions. */

import { useId } from 'preact/hooks'
import type { Evaluation } from '../api/types'
import { Plot } from '../charts/plot'
import { LevelIcon } from '../components/level_icon'
import { formatLevel, formatNumber, formatTime } from '../lib/format'
import { escapeRegex } from '../lib/regex'
import { navigate, withQuery } from '../lib/router'

/* Formats a time for <input type="datetime-local">, with seconds. */
const toDateTimeInput = (time: string): string => {
  const at = new Date(time)
  return new Date(+at - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 19)
}

export const updateQuery = (changes: Record<string, string>): void => navigate(withQuery(changes), { replace: true })

export const formatValue = (value: unknown): string => (typeof value === 'number' ? formatNumber(value) : String(value))

const LEVEL_SUBJECTS = { CRITICAL: 'Critical', WARNING: 'A warning', INFO: 'A notice' }

/* Rounds the numbers in the server's sentence, and returns a text such as "used was 84. A warning needs more than 85." */
export const describeEvaluation = (evaluation: Evaluation): string =>
  evaluation.sentence
    ? `${evaluation.sentence
        .replace(/^emitted was/, 'The number of points was')
        .replace(/(?<=was |than |least |most )-?\d+\.\d+(?=$| for )|(?<=was )-?\d+\.\d+/g, (n) => formatNumber(Number(n)))
        .replace(/: (CRITICAL|WARNING|INFO) needs/, (_, l: 'INFO') => `. ${LEVEL_SUBJECTS[l]} needs`)}.`
    : `${formatLevel(evaluation.level ?? 'OK')}: its conditions compare no numbers.`

/* Returns the first ID that has the text as a whole name, so that web2 does not find web20. With `acceptsPart`, a part will do otherwise. */
export function findEvent(events: string[], text: string, acceptsPart: boolean): string | undefined {
  const wholeName = new RegExp(`(?<![\\w.-])${escapeRegex(text)}(?![\\w-])`, 'i')
  return events.find((id) => wholeName.test(id)) ?? events.find((id) => acceptsPart && id.toLowerCase().includes(text.toLowerCase()))
}

/* The field for the parameter `why`, which suggests the `events`. */
export function AlertField({ label, event, events = [] }: { label: string; event: string; events?: string[] | undefined }) {
  const listId = useId()
  return (
    <label>
      {label}{' '}
      <input
        class="field"
        aria-label="Alert"
        list={listId}
        defaultValue={event}
        key={event}
        size={Math.max(8, Math.min(40, event.length))}
        onFocus={({ currentTarget }) => currentTarget.select()}
        onChange={({ currentTarget }) => updateQuery({ why: currentTarget.value })}
      />
      <datalist id={listId}>
        {events.map((id) => (
          <option key={id} value={id} />
        ))}
      </datalist>
    </label>
  )
}

export function AlertAndTimeForm({ evaluation }: { evaluation: Evaluation }) {
  return (
    <form class="prompt" onSubmit={(event) => event.preventDefault()}>
      <AlertField label="Why did" event={evaluation.event} events={evaluation.events} />
      <label>
        {(evaluation.level ?? 'OK') === 'OK' && 'not '}alert at{' '}
        <input
          class="field"
          type="datetime-local"
          step="1"
          value={evaluation.at && toDateTimeInput(evaluation.at)}
          onChange={(event) =>
            event.currentTarget.value && updateQuery({ why: evaluation.event, at: new Date(event.currentTarget.value).toISOString() })
          }
        />
      </label>
    </form>
  )
}

/* Lists the condition of each level. `holds` says whether it was true, and `nearest.short` by how much the value missed its limit. */
function ConditionsTable({ evaluation }: { evaluation: Evaluation }) {
  return (
    <table class="data-table">
      <thead>
        <tr>
          <th>Level</th>
          <th>Condition</th>
          <th>At {formatTime(evaluation.at, { withSeconds: true })}</th>
          <th>Met</th>
        </tr>
      </thead>
      <tbody>
        {evaluation.conditions?.map((condition) => (
          <tr key={condition.level + condition.text}>
            <td>
              <LevelIcon level={condition.level} size={13} decorative /> {formatLevel(condition.level)}
            </td>
            <td class="mono">{condition.text}</td>
            <td>
              {condition.operands
                ?.map((operand) => `${(condition.operands?.length ?? 0) > 1 ? `${operand.text} is ` : ''}${formatValue(operand.value)}`)
                .join(', ')}
            </td>
            <td>
              {condition.holds === undefined
                ? 'not known'
                : condition.holds
                  ? 'yes'
                  : condition.nearest
                    ? `no, ${formatNumber(condition.nearest.short)} short`
                    : 'no'}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}

/* `error` is the error of a node, if no condition could be evaluated. */
export function EvaluationDetails({ evaluation, error }: { evaluation: Evaluation; error?: string | undefined }) {
  if (!evaluation.at)
    return (
      <div class="padded">
        <AlertAndTimeForm evaluation={evaluation} />
        <h1>No values are stored for that time</h1>
        <p class="muted">
          The oldest stored value of {evaluation.event} is from {formatTime(evaluation.series?.from, { withSeconds: true })}.
        </p>
      </div>
    )
  return (
    <>
      <div class="padded">
        <AlertAndTimeForm evaluation={evaluation} />
        <h1>{error ?? describeEvaluation(evaluation)}</h1>
      </div>
      <div class="padded">
        <Plot
          evaluation={evaluation}
          height={300}
          onPickTime={(at) => updateQuery({ why: evaluation.event, at: new Date(at).toISOString() })}
        />
      </div>
      <ConditionsTable evaluation={evaluation} />
    </>
  )
}
