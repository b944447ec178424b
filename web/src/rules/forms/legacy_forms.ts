/* The forms as releases up to 0.5.0 had them, with their own messages and without limits for the recovery. They create no new rules, but
 * a rule that was saved from one still opens in it and keeps its script. These templates must therefore never change. */

import { FORMS, type FormField, type RuleForm } from './forms'

const FROM = `stream
    |from()
        .measurement('«measurement»')«where»
        .groupBy(«tags»)
`
const BEGIN = `dbrp "«db»"."«rp»"

`
const STATE = '{{ if eq .Level "OK" }}Resolved{{ else }}{{ .Level }}{{ end }}: '
const VALUE = '«field» is {{ index .Fields "«field»"«digits» }}'
const alert = (message: string, conditions: string): string => `    |alert()
        .id('{{ .TaskName }}:«id»')
        .message('${STATE}«id»: ${message}«more»')
        ${conditions}
        .stateChangesOnly()
        .«to»('«topic»')
`

const TEMPLATES: Record<string, string> = {
  limit: `${BEGIN}// Warning «side»
var warn = 80.0

// Critical «side»
var crit = 95.0

${FROM}${alert(
  VALUE,
  `.warn(lambda: "«field»" «sign» warn)
        .crit(lambda: "«field»" «sign» crit)`
)}`,
  for_a_time: `${BEGIN}// Critical «side»
var crit = 90.0

// For at least
var least = 5m

${FROM}    |stateDuration(lambda: "«field»" «sign» crit)
        .as('held')
        .unit(1s)
${alert(VALUE, '.crit(lambda: "held" >= int(least / 1s))')}`,
  mean: `${BEGIN}// Critical when the mean is «side»
var crit = 85.0

// Mean of the last
var span = 10m

${FROM}    |window()
        .period(span)
        .every(1m)
        .align()
    |mean('«field»')
        .as('mean')
${alert('the mean of «field» is {{ index .Fields "mean" | printf "%.1f" }}', '.crit(lambda: "mean" «sign» crit)')}`,
  rate: `${BEGIN}// Critical when it rises in a minute by more than
var crit = 1000.0

${FROM}    |derivative('«field»')
        .unit(1m)
        .nonNegative()
        .as('rate')
${alert('«field» rises by {{ index .Fields "rate" | printf "%.0f" }} a minute', '.crit(lambda: "rate" > crit)')}`,
  silent: `${BEGIN}// Critical when no data arrived for
var silent = 5m

${FROM}    |deadman(0.0, silent«known»)
        .id('{{ .TaskName }}:«id»')
        .message('${STATE}«id»: {{ if eq .Level "OK" }}sends data again{{ else }}sends no data{{ end }}«more»')
        .stateChangesOnly()
        .«to»('«topic»')
`,
  share: `${BEGIN}// Critical when the share is above (percent)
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
${alert('«field» is {{ index .Fields "share" | printf "%.1f" }} % of «all»', '.crit(lambda: "share" > crit)')}`,
  change: `${BEGIN}// Warning after a change for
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
)}`,
  week_ago: `${BEGIN}// Critical when it is below this share of last week (percent)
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
${alert('«field» is {{ index .Fields "share" | printf "%.0f" }} % of a week ago', '.crit(lambda: "share" < crit)')}`,
  count: `${BEGIN}// Critical when there are more than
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
${alert('{{ index .Fields "count" }} of «tag» «is»', '.crit(lambda: "count" > crit)')}`,
  full_soon: `${BEGIN}// Critical when it is full within (hours)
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

const messageField: FormField = { name: 'more', label: 'Add to the message', initial: '', kind: 'text' }

/* Each form has two variants, because the earliest messages did not begin with the state. */
export const LEGACY_FORMS: RuleForm[] = FORMS.flatMap((form) => {
  const script = TEMPLATES[form.id]
  if (!script) return []
  const fields = [...form.fields.filter(({ name }) => name !== 'runbook'), messageField]
  const withoutState = script.replace(STATE, '').replace(VALUE, form.id === 'for_a_time' ? '«field» is {{ .Level }}' : VALUE)
  return [
    { ...form, fields, script },
    { ...form, fields, script: withoutState }
  ]
})
