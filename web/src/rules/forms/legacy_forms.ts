/* The forms as releases up to 0.5.0 had them, with their own messages and without limits for the recovery. They create no new rules, but
 * a rule that was saved from one still opens in it and keeps its script. These templates must therefore never change. */

import { FORMS, type FormField, type RuleForm } from './forms'

const FROM_NODE = `stream
    |from()
        .measurement('«measurement»')«where»
        .groupBy(«tags»)
`
const DBRP_STATEMENT = `dbrp "«db»"."«rp»"

`
const STATE_PREFIX = '{{ if eq .Level "OK" }}Resolved{{ else }}{{ .Level }}{{ end }}: '
const VALUE_MESSAGE = '«field» is {{ index .Fields "«field»"«digits» }}'
const buildAlertNode = (message: string, conditions: string): string => `    |alert()
        .id('{{ .TaskName }}:«id»')
        .message('${STATE_PREFIX}«id»: ${message}«more»')
        ${conditions}
        .stateChangesOnly()
        .«to»('«topic»')
`

const TEMPLATES: Record<string, string> = {
  limit: `${DBRP_STATEMENT}// Warning «side»
var warn = 80.0

// Critical «side»
var crit = 95.0

${FROM_NODE}${buildAlertNode(
  VALUE_MESSAGE,
  `.warn(lambda: "«field»" «sign» warn)
        .crit(lambda: "«field»" «sign» crit)`
)}`,
  for_a_time: `${DBRP_STATEMENT}// Critical «side»
var crit = 90.0

// For at least
var least = 5m

${FROM_NODE}    |stateDuration(lambda: "«field»" «sign» crit)
        .as('held')
        .unit(1s)
${buildAlertNode(VALUE_MESSAGE, '.crit(lambda: "held" >= int(least / 1s))')}`,
  mean: `${DBRP_STATEMENT}// Critical when the mean is «side»
var crit = 85.0

// Mean of the last
var span = 10m

${FROM_NODE}    |window()
        .period(span)
        .every(1m)
        .align()
    |mean('«field»')
        .as('mean')
${buildAlertNode('the mean of «field» is {{ index .Fields "mean" | printf "%.1f" }}', '.crit(lambda: "mean" «sign» crit)')}`,
  rate: `${DBRP_STATEMENT}// Critical when it rises in a minute by more than
var crit = 1000.0

${FROM_NODE}    |derivative('«field»')
        .unit(1m)
        .nonNegative()
        .as('rate')
${buildAlertNode('«field» rises by {{ index .Fields "rate" | printf "%.0f" }} a minute', '.crit(lambda: "rate" > crit)')}`,
  silent: `${DBRP_STATEMENT}// Critical when no data arrived for
var silent = 5m

${FROM_NODE}    |deadman(0.0, silent«known»)
        .id('{{ .TaskName }}:«id»')
        .message('${STATE_PREFIX}«id»: {{ if eq .Level "OK" }}sends data again{{ else }}sends no data{{ end }}«more»')
        .stateChangesOnly()
        .«to»('«topic»')
`,
  share: `${DBRP_STATEMENT}// Critical when the share is above (percent)
var crit = 5.0

// Counted over
var span = 5m

var data = ${FROM_NODE}    |window()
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
${buildAlertNode('«field» is {{ index .Fields "share" | printf "%.1f" }} % of «all»', '.crit(lambda: "share" > crit)')}`,
  change: `${DBRP_STATEMENT}// Warning after a change for
var span = 10m

${FROM_NODE}    |window()
        .period(span)
        .every(1m)
        .align()
    |spread('«field»')
        .as('change')
${buildAlertNode(
  '«field» {{ if eq .Level "OK" }}is steady again{{ else }}changed by {{ index .Fields "change" }}{{ end }}',
  '.warn(lambda: "change" > 0)'
)}`,
  week_ago: `${DBRP_STATEMENT}// Critical when it is below this share of last week (percent)
var crit = 50.0

// Means of
var span = 10m

var now = ${FROM_NODE}    |window()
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
${buildAlertNode('«field» is {{ index .Fields "share" | printf "%.0f" }} % of a week ago', '.crit(lambda: "share" < crit)')}`,
  count: `${DBRP_STATEMENT}// Critical when there are more than
var crit = 5

// Within
var span = 10m

${FROM_NODE}    |eval(lambda: if("«tag»" == '«is»', 1, 0))
        .as('counted')
    |barrier()
        .idle(1m)
    |window()
        .period(span)
        .every(10s)
        .align()
    |sum('counted')
        .as('count')
${buildAlertNode('{{ index .Fields "count" }} of «tag» «is»', '.crit(lambda: "count" > crit)')}`,
  full_soon: `${DBRP_STATEMENT}// Critical when it is full within (hours)
var crit = 4.0

var used = ${FROM_NODE}    |window()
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
${buildAlertNode(
  '{{ if eq .Level "OK" }}does not fill up any more{{ else }}full in {{ index .Fields "hours" | printf "%.1f" }} hours{{ end }}',
  '.crit(lambda: "hours" < crit)'
)}`
}

const messageField: FormField = { name: 'more', label: 'Add to the message', initial: '', kind: 'text' }

/* Each form has two variants, because the earliest messages did not begin with the state. */
export const LEGACY_FORMS: RuleForm[] = FORMS.flatMap((form) => {
  const script = TEMPLATES[form.id]
  if (!script) return []
  const fields = [...form.fields.filter(({ name }) => name !== 'runbook'), messageField]
  const withoutState = script
    .replace(STATE_PREFIX, '')
    .replace(VALUE_MESSAGE, form.id === 'for_a_time' ? '«field» is {{ .Level }}' : VALUE_MESSAGE)
  return [
    { ...form, fields, script },
    { ...form, fields, script: withoutState }
  ]
})
