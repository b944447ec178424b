/* The forms for ten common rules, for people who do not know TICKscript. Each has its fields and a template of its script. The entries
 * of a form are what the user has entered in its fields. script_parts.ts explains the templates. */

import { buildLimitAlertNodes, buildRecoveryVars, CHOSEN_SIDE, DBRP_STATEMENT, FROM_NODE, NOTIFY_PROPERTIES, SIDES } from './script_parts'

export interface FormField {
  name: string
  label: string
  initial: string
  kind: 'database' | 'measurement' | 'field' | 'tag' | 'value' | 'tags' | 'filter' | 'receiver' | 'text' | 'choice'
  choices?: [value: string, label: string][]
}

export interface RuleForm {
  id: string
  title: string
  example: string
  fields: FormField[]
  script: string
  needs?: 'gauge' | 'percent' // The limits suit no counter, or only a percentage.
  combinesSeries?: boolean // The rule works with any number of series in a group.
  watchesSenders?: boolean // The rule notices that one sender has stopped only if it groups by a tag that names the senders.
}

export type FormEntries = Record<string, string>

const database: FormField = { name: 'database', label: 'Database and retention policy', initial: 'telegraf.autogen', kind: 'database' }
const measurement = (initial: string): FormField => ({ name: 'measurement', label: 'Measurement', initial, kind: 'measurement' })
const field = (initial: string, label = 'Field', name = 'field'): FormField => ({ name, label, initial, kind: 'field' })
const tags = (initial = 'host'): FormField => ({ name: 'tags', label: 'An alert for each', initial, kind: 'tags' })
const filter = (initial = ''): FormField => ({ name: 'filter', label: 'Only where', initial, kind: 'filter' })
const cpu = [database, measurement('cpu'), field('usage_user')]
const allCores = filter(`"cpu" == 'cpu-total'`)
const side: FormField = {
  name: 'side',
  label: 'Alert when the value is',
  initial: 'above',
  kind: 'choice',
  choices: [
    ['above', 'above the limit'],
    ['below', 'below the limit']
  ]
}
export const notificationFields: FormField[] = [
  // The entry `to` names the property of the alert node, topic or onCall. The entry `topic` is its argument: a topic or a schedule.
  { name: 'to', label: 'Notify', initial: 'topic', kind: 'receiver' },
  { name: 'topic', label: 'Notify', initial: 'ops', kind: 'receiver' },
  // The rule groups by the routing tags too, but leaves them out of the event ID. A host that changes its team then keeps its alert.
  { name: 'routingTags', label: 'Also keep for routing and silences', initial: '', kind: 'tags' },
  { name: 'runbook', label: 'Runbook URL (optional)', initial: '', kind: 'text' }
]

export const FORMS: RuleForm[] = [
  {
    id: 'limit',
    title: 'Above or below a limit',
    example: 'CPU usage above 80 %',
    needs: 'gauge',
    fields: [...cpu, side, allCores, tags(), ...notificationFields],
    script: `${DBRP_STATEMENT}// Warning «side»
var warn = 80.0

// Critical «side»
var crit = 95.0

${buildRecoveryVars(10)}${FROM_NODE}«runbookNode»${buildLimitAlertNodes({ field: '«field»', side: CHOSEN_SIDE, levels: ['warn', 'crit'] })}`
  },
  {
    id: 'for_a_time',
    title: 'Above or below a limit for a time',
    example: 'CPU usage above 90 % for 5 minutes',
    needs: 'gauge',
    fields: [...cpu, side, allCores, tags(), ...notificationFields],
    script: `${DBRP_STATEMENT}// Critical «side»
var crit = 90.0

// For at least
var least = 5m

${buildRecoveryVars(10)}${FROM_NODE}«runbookNode»    |stateDuration(lambda: "«field»" «sign» crit)
        .as('held')
        .unit(1s)
${buildLimitAlertNodes({ field: '«field»', side: CHOSEN_SIDE, condition: '"held" >= int(least / 1s)' })}`
  },
  {
    id: 'mean',
    title: 'Mean over a time',
    example: 'the mean of 10 minutes above 85 %',
    needs: 'gauge',
    fields: [...cpu, side, allCores, tags(), ...notificationFields],
    script: `${DBRP_STATEMENT}// Critical when the mean is «side»
var crit = 85.0

// Mean of the last
var span = 10m

${buildRecoveryVars(10)}${FROM_NODE}    |window()
        .period(span)
        .every(1m)
        .align()
    |mean('«field»')
        .as('mean_«field»')
«runbookNode»${buildLimitAlertNodes({ field: 'mean_«field»', side: CHOSEN_SIDE })}`
  },
  {
    id: 'rate',
    title: 'Rises fast',
    example: '1,000 errors more in a minute',
    fields: [database, measurement('net'), field('err_in'), filter(), tags('host, interface'), ...notificationFields],
    script: `${DBRP_STATEMENT}// Critical when it rises in a minute by more than
var crit = 1000.0

// Recovers after it is within the limit for
var calm = 10m

${FROM_NODE}    |derivative('«field»')
        .unit(1m)
        .nonNegative()
        .as('«field»_per_minute')
«runbookNode»${buildLimitAlertNodes({ field: '«field»_per_minute', side: SIDES.above, hasMargin: false })}`
  },
  {
    id: 'silent',
    title: 'No data',
    example: 'a host sends nothing for 5 minutes',
    // A deadman has no point to which a runbook could be added.
    fields: [database, measurement('cpu'), filter(), tags(), ...notificationFields.filter(({ name }) => name !== 'runbook')],
    combinesSeries: true,
    watchesSenders: true,
    script: `${DBRP_STATEMENT}// Critical when no data arrived for
var silent = 5m

${FROM_NODE}    |deadman(0.0, silent«known»)
${NOTIFY_PROPERTIES}`
  },
  {
    id: 'share',
    title: 'Share of two values',
    example: '5 % of the packets are dropped',
    fields: [
      database,
      measurement('net'),
      field('drop_in', 'Field that is counted'),
      field('packets_recv', 'Field with the total', 'all'),
      {
        name: 'total',
        label: 'These fields are',
        initial: 'spread',
        kind: 'choice',
        choices: [
          ['spread', 'counters that only rise'],
          ['sum', 'amounts of each point']
        ]
      },
      filter(),
      tags('host, interface'),
      ...notificationFields
    ],
    script: `${DBRP_STATEMENT}// Critical when the share is above (percent)
var crit = 5.0

// Counted over
var span = 5m

${buildRecoveryVars(50)}var data = ${FROM_NODE}    |window()
        .period(span)
        .every(1m)
        .align()

var all = data
    |«total»('«all»')
        .as('value')

var part = data
    |«total»('«field»')
        .as('value')

part
    |join(all)
        .as('part', 'all')
    |eval(lambda: if(float("all.value") > 0.0, 100.0 * float("part.value") / float("all.value"), 0.0))
        .as('«field»_percent')
«runbookNode»${buildLimitAlertNodes({ field: '«field»_percent', side: SIDES.above })}`
  },
  {
    id: 'change',
    title: 'A value changes',
    example: 'the number of users has changed',
    needs: 'gauge',
    fields: [database, measurement('system'), field('n_users'), filter(), tags(), ...notificationFields],
    script: `${DBRP_STATEMENT}// Warning after a change for
var span = 10m

${FROM_NODE}    |window()
        .period(span)
        .every(1m)
        .align()
    |spread('«field»')
        .as('«field»_change')
«runbookNode»    |alert()
        .warn(lambda: "«field»_change" > 0)
${NOTIFY_PROPERTIES}`
  },
  {
    id: 'week_ago',
    title: 'Compared with a week ago',
    example: 'half of the connections of last week',
    needs: 'gauge',
    fields: [database, measurement('netstat'), field('tcp_established'), filter(), tags(), ...notificationFields],
    script: `${DBRP_STATEMENT}// Critical when it is below this share of last week (percent)
var crit = 50.0

// Means of
var span = 10m

${buildRecoveryVars(20)}var now = ${FROM_NODE}    |window()
        .period(span)
        .every(span)
        .align()
    |mean('«field»')
        .as('value')

var before = now
    |shift(7d)

now
    |join(before)
        .as('now', 'before')
    |where(lambda: "before.value" > 0.0)
    |eval(lambda: 100.0 * "now.value" / "before.value")
        .as('percent_of_last_week')
«runbookNode»${buildLimitAlertNodes({ field: 'percent_of_last_week', side: SIDES.below })}`
  },
  {
    id: 'count',
    title: 'Too many',
    example: 'more than 5 errors in 10 minutes',
    fields: [
      database,
      measurement('syslog'),
      { name: 'tag', label: 'Count the points whose tag', initial: 'severity', kind: 'tag' },
      { name: 'is', label: 'has this value', initial: 'err', kind: 'value' },
      filter(),
      tags('hostname'),
      ...notificationFields
    ],
    combinesSeries: true,
    // A window without points is not emitted, so the alert could not end. Points that do not match are therefore counted as 0
    // instead of being dropped, and barrier() emits the windows if no points arrive at all.
    script: `${DBRP_STATEMENT}// Critical when there are more than
var crit = 5

// Within
var span = 10m

${buildRecoveryVars(50)}${FROM_NODE}    |eval(lambda: if("«tag»" == '«is»', 1, 0))
        .as('counted')
    |barrier()
        .idle(1m)
    |window()
        .period(span)
        .every(10s)
        .align()
    |sum('counted')
        .as('count')
«runbookNode»${buildLimitAlertNodes({ field: 'count', side: SIDES.above })}`
  },
  {
    id: 'full_soon',
    title: 'Full soon',
    example: 'a disk is full within 4 hours',
    needs: 'percent',
    fields: [
      database,
      measurement('disk'),
      field('used_percent', 'Field with the used part in percent'),
      filter(),
      tags('host, path'),
      ...notificationFields
    ],
    script: `${DBRP_STATEMENT}// Critical when it is full within (hours)
var crit = 4.0

${buildRecoveryVars(100)}var used = ${FROM_NODE}    |window()
        .period(10m)
        .every(10m)
        .align()
    |mean('«field»')
        .as('used')

var hourBefore = used
    |shift(1h)

used
    |join(hourBefore)
        .as('now', 'before')
    |eval(lambda: if("now.used" > "before.used", (100.0 - "now.used") / ("now.used" - "before.used"), 1000.0))
        .as('hours_until_full')
«runbookNode»${buildLimitAlertNodes({ field: 'hours_until_full', side: SIDES.below })}`
  }
]

export const raisesWarnings = (form: RuleForm): boolean => form.script.includes('.warn(')
export const raisesCriticals = (script: string): boolean => /\.crit\(|\|deadman\(/.test(script)

/* A common rule for which a form is filled in. `values` has the first vars of the form's script. */
interface FormExample {
  id: string
  form: string
  title: string
  name: string
  entries: FormEntries
  values: string[]
}

export const EXAMPLES: FormExample[] = [
  {
    id: 'disk',
    form: 'limit',
    title: 'A disk is full',
    name: 'disk_full',
    entries: { measurement: 'disk', field: 'used_percent', filter: '', tags: 'host, path' },
    values: ['80.0', '90.0']
  },
  {
    id: 'memory',
    form: 'for_a_time',
    title: 'The memory is full',
    name: 'memory_full',
    entries: { measurement: 'mem', field: 'used_percent', filter: '' },
    values: []
  }
]

/* Returns the name of the example that watches the same field, or else one such as "cpu_limit". */
export function proposeName(form: RuleForm, { measurement, field }: FormEntries): string {
  const example = EXAMPLES.find(({ form: id, entries }) => id === form.id && entries.measurement === measurement && entries.field === field)
  return example?.name ?? `${measurement}_${form.id}`.replace(/[^\p{L}\d._-]/gu, '_')
}

/* A rule that is written in the text editor begins with this script. */
export const STARTER_SCRIPT: RuleForm = {
  id: 'script',
  title: '',
  example: '',
  needs: 'gauge',
  fields: [...cpu, allCores, tags(), ...notificationFields],
  script: `${DBRP_STATEMENT}${FROM_NODE}    |alert()
        .id('{{ .TaskName }}:{{ .Group }}')
        .crit(lambda: "«field»" > 90.0)
        .critReset(lambda: "«field»" < 80.0)
        .stateChangesOnly()
        .«to»('«topic»')
`
}
