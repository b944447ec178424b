/* The forms for ten common rules, for people who do not know TICKscript. Each has its fields and a template of its script. The entries
 * of a form are what the user has entered in its fields. */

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
  combinesSeries?: boolean // The rule works with any number of series in a group.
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
const notificationFields: FormField[] = [
  // This is the property of the alert node: topic or onCall.
  { name: 'to', label: 'Notify', initial: 'topic', kind: 'receiver' },
  { name: 'topic', label: 'Notify', initial: 'ops', kind: 'receiver' },
  { name: 'more', label: 'Add to the message', initial: '', kind: 'text' }
]

/* In a template, «name» stands for the entry of that name. generateScript() derives the other placeholders from the entries. */
const FROM = `stream
    |from()
        .measurement('«measurement»')«where»
        .groupBy(«tags»)
`
const BEGIN = `dbrp "«db»"."«rp»"

`
export const STATE = '{{ if eq .Level "OK" }}Resolved{{ else }}{{ .Level }}{{ end }}: '
export const VALUE = '«field» is {{ index .Fields "«field»"«digits» }}'
const alert = (message: string, conditions: string): string => `    |alert()
        .id('{{ .TaskName }}:«id»')
        .message('${STATE}«id»: ${message}«more»')
        ${conditions}
        .stateChangesOnly()
        .«to»('«topic»')
`

export const FORMS: RuleForm[] = [
  {
    id: 'limit',
    title: 'Above or below a limit',
    example: 'CPU usage above 80 %',
    fields: [...cpu, side, allCores, tags(), ...notificationFields],
    script: `${BEGIN}// Warning «side»
var warn = 80.0

// Critical «side»
var crit = 95.0

${FROM}${alert(
  VALUE,
  `.warn(lambda: "«field»" «sign» warn)
        .crit(lambda: "«field»" «sign» crit)`
)}`
  },
  {
    id: 'for_a_time',
    title: 'Above or below a limit for a time',
    example: 'CPU usage above 90 % for 5 minutes',
    fields: [...cpu, side, allCores, tags(), ...notificationFields],
    script: `${BEGIN}// Critical «side»
var crit = 90.0

// For at least
var least = 5m

${FROM}    |stateDuration(lambda: "«field»" «sign» crit)
        .as('held')
        .unit(1s)
${alert(VALUE, '.crit(lambda: "held" >= int(least / 1s))')}`
  },
  {
    id: 'mean',
    title: 'Mean over a time',
    example: 'the mean of 10 minutes above 85 %',
    fields: [...cpu, side, allCores, tags(), ...notificationFields],
    script: `${BEGIN}// Critical when the mean is «side»
var crit = 85.0

// Mean of the last
var span = 10m

${FROM}    |window()
        .period(span)
        .every(1m)
        .align()
    |mean('«field»')
        .as('mean')
${alert('the mean of «field» is {{ index .Fields "mean" | printf "%.1f" }}', '.crit(lambda: "mean" «sign» crit)')}`
  },
  {
    id: 'rate',
    title: 'Rises fast',
    example: '1,000 errors more in a minute',
    fields: [database, measurement('net'), field('err_in'), filter(), tags('host, interface'), ...notificationFields],
    script: `${BEGIN}// Critical when it rises in a minute by more than
var crit = 1000.0

${FROM}    |derivative('«field»')
        .unit(1m)
        .nonNegative()
        .as('rate')
${alert('«field» rises by {{ index .Fields "rate" | printf "%.0f" }} a minute', '.crit(lambda: "rate" > crit)')}`
  },
  {
    id: 'silent',
    title: 'No data',
    example: 'a host sends nothing for 5 minutes',
    fields: [database, measurement('cpu'), filter(), tags(), ...notificationFields],
    combinesSeries: true,
    script: `${BEGIN}// Critical when no data arrived for
var silent = 5m

${FROM}    |deadman(0.0, silent«known»)
        .id('{{ .TaskName }}:«id»')
        .message('${STATE}«id»: {{ if eq .Level "OK" }}sends data again{{ else }}sends no data{{ end }}«more»')
        .stateChangesOnly()
        .«to»('«topic»')
`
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
    script: `${BEGIN}// Critical when the share is above (percent)
var crit = 5.0

// Counted over
var span = 5m

var data = ${FROM}    |window()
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
        .as('share')
${alert('«field» is {{ index .Fields "share" | printf "%.1f" }} % of «all»', '.crit(lambda: "share" > crit)')}`
  },
  {
    id: 'change',
    title: 'A value changes',
    example: 'the number of users has changed',
    fields: [database, measurement('system'), field('n_users'), filter(), tags(), ...notificationFields],
    script: `${BEGIN}// Warning after a change for
var span = 10m

${FROM}    |window()
        .period(span)
        .every(1m)
        .align()
    |spread('«field»')
        .as('change')
${alert(
  '«field» {{ if eq .Level "OK" }}is steady again{{ else }}changed by {{ index .Fields "change" }}{{ end }}',
  '.warn(lambda: "change" > 0)'
)}`
  },
  {
    id: 'week_ago',
    title: 'Compared with a week ago',
    example: 'half of the connections of last week',
    fields: [database, measurement('netstat'), field('tcp_established'), filter(), tags(), ...notificationFields],
    script: `${BEGIN}// Critical when it is below this share of last week (percent)
var crit = 50.0

// Means of
var span = 10m

var now = ${FROM}    |window()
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
        .as('share')
${alert('«field» is {{ index .Fields "share" | printf "%.0f" }} % of a week ago', '.crit(lambda: "share" < crit)')}`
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
    // Only a later point or a barrier closes a window. So the other points pass as zeros, and a barrier follows when there are none.
    script: `${BEGIN}// Critical when there are more than
var crit = 5

// Within
var span = 10m

${FROM}    |eval(lambda: if("«tag»" == '«is»', 1, 0))
        .as('counted')
    |barrier()
        .idle(1m)
    |window()
        .period(span)
        .every(10s)
        .align()
    |sum('counted')
        .as('count')
${alert('{{ index .Fields "count" }} of «tag» «is»', '.crit(lambda: "count" > crit)')}`
  },
  {
    id: 'full_soon',
    title: 'Full soon',
    example: 'a disk is full within 4 hours',
    fields: [
      database,
      measurement('disk'),
      field('used_percent', 'Field with the used part in percent'),
      filter(),
      tags('host, path'),
      ...notificationFields
    ],
    script: `${BEGIN}// Critical when it is full within (hours)
var crit = 4.0

var used = ${FROM}    |window()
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
        .as('hours')
${alert(
  '{{ if eq .Level "OK" }}does not fill up any more{{ else }}full in {{ index .Fields "hours" | printf "%.1f" }} hours{{ end }}',
  '.crit(lambda: "hours" < crit)'
)}`
  }
]

/* A rule that is written in the text editor begins with this script. */
export const STARTER_SCRIPT: RuleForm = {
  id: 'script',
  title: '',
  example: '',
  fields: [...cpu, allCores, tags(), ...notificationFields],
  script: `${BEGIN}${FROM}    |alert()
        .id('{{ .TaskName }}:{{ .Group }}')
        .crit(lambda: "«field»" > 90.0)
        .stateChangesOnly()
        .«to»('«topic»')
`
}
