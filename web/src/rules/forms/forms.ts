/* Ten common rules for people who do not know TICKscript. What a form writes is a plain script, and nothing marks it: a script is shown as a
 * form if the form writes the same bytes. */
import { readFilters, writeFilters } from './tag_filters'

export interface Entry {
  name: string
  label: string
  usual: string
  kind: 'database' | 'measurement' | 'field' | 'tag' | 'value' | 'tags' | 'filter' | 'receiver' | 'text' | 'choice'
  choices?: [value: string, label: string][]
}

export interface Form {
  id: string
  title: string
  example: string
  entries: Entry[]
  script: string
  combinesSeries?: boolean // it does not matter how many series a group has
}

export type Entries = Record<string, string>

const database: Entry = { name: 'database', label: 'Database and retention policy', usual: 'telegraf.autogen', kind: 'database' }
const measurement = (usual: string): Entry => ({ name: 'measurement', label: 'Measurement', usual, kind: 'measurement' })
const field = (usual: string, label = 'Field', name = 'field'): Entry => ({ name, label, usual, kind: 'field' })
const tags = (usual = 'host'): Entry => ({ name: 'tags', label: 'An alert for each', usual, kind: 'tags' })
const filter = (usual = ''): Entry => ({ name: 'filter', label: 'Only where', usual, kind: 'filter' })
const cpu = [database, measurement('cpu'), field('usage_user')]
const allCores = filter(`"cpu" == 'cpu-total'`)
const side: Entry = {
  name: 'side',
  label: 'Alert when the value is',
  usual: 'above',
  kind: 'choice',
  choices: [
    ['above', 'above the limit'],
    ['below', 'below the limit']
  ]
}
const ends: Entry[] = [
  { name: 'to', label: 'Notify', usual: 'topic', kind: 'receiver' }, // the method: topic or onCall
  { name: 'topic', label: 'Notify', usual: 'ops', kind: 'receiver' },
  { name: 'more', label: 'Add to the message', usual: '', kind: 'text' }
]

/* «name» is an entry. «id», «where», «known», «sign» and «digits» follow from others. */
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

export const FORMS: Form[] = [
  {
    id: 'limit',
    title: 'Above or below a limit',
    example: 'CPU usage above 80 %',
    entries: [...cpu, side, allCores, tags(), ...ends],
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
    entries: [...cpu, side, allCores, tags(), ...ends],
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
    entries: [...cpu, side, allCores, tags(), ...ends],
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
    entries: [database, measurement('net'), field('err_in'), filter(), tags('host, interface'), ...ends],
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
    entries: [database, measurement('cpu'), filter(), tags(), ...ends],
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
    entries: [
      database,
      measurement('net'),
      field('drop_in', 'Field that is counted'),
      field('packets_recv', 'Field with the total', 'all'),
      {
        name: 'total',
        label: 'These fields are',
        usual: 'spread',
        kind: 'choice',
        choices: [
          ['spread', 'counters that only rise'],
          ['sum', 'amounts of each point']
        ]
      },
      filter(),
      tags('host, interface'),
      ...ends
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
    entries: [database, measurement('system'), field('n_users'), filter(), tags(), ...ends],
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
    entries: [database, measurement('netstat'), field('tcp_established'), filter(), tags(), ...ends],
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
    entries: [
      database,
      measurement('syslog'),
      { name: 'tag', label: 'Count the points whose tag', usual: 'severity', kind: 'tag' },
      { name: 'is', label: 'has this value', usual: 'err', kind: 'value' },
      filter(),
      tags('hostname'),
      ...ends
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
    entries: [
      database,
      measurement('disk'),
      field('used_percent', 'Field with the used part in percent'),
      filter(),
      tags('host, path'),
      ...ends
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

/* --- from entries to a script --- */

export const listOf = (text = ''): string[] =>
  text
    .split(',')
    .map((t) => t.trim())
    .filter(Boolean)

/* "telegraf.autogen". The name of a database may have dots, too. */
export function databaseOf(text = ''): { db: string; rp: string } {
  const [, db = text, rp = ''] = /^(.*)\.(.*)$/s.exec(text) ?? []
  return { db, rp }
}

const wrongWithText = (text: string): string | undefined =>
  /["'\\\n«»]|\{\{/.test(text) ? 'Quotes, backslashes and double braces need the editor.' : undefined

/* Nothing: a form can write it. */
export const wrongWithName = (text: string): string | undefined => (text.trim() ? wrongWithText(text) : 'Fill in this field.')

export function wrongWith(e: Entry, text: string): string | undefined {
  if (e.kind === 'text' || e.kind === 'tags') return wrongWithText(text)
  return wrongWithName(text) ?? (e.kind === 'database' && !/^.+\..+$/.test(text) ? 'Write both: telegraf.autogen' : undefined)
}

/* Telegraf writes some measurements as several points with different fields, so a rule takes only those that have its fields. Rules
 * that were saved without this condition have the entry `unchecked`, and stay as they are. */
function whereOf(form: Form, entries: Entries): string {
  const fields = entries.unchecked ? [] : form.entries.filter((e) => e.kind === 'field')
  const terms = [...fields.map((e) => `isPresent("${entries[e.name]}")`), entries.filter].filter(Boolean)
  return terms.length ? `\n        .where(lambda: ${terms.join(' AND ')})` : ''
}

/* Rules that were saved without the state in their message have the entry `stateless`, and stay as they are. */
function chooseScript(form: Form, { stateless }: Entries): string {
  if (!stateless) return form.script
  return form.script.replace(STATE, '').replace(VALUE, form.id === 'for_a_time' ? '«field» is {{ .Level }}' : VALUE)
}

const VARS = /^(var \w+ = )(-?[\d.]+(?:ms|[uµsmhdw])?)$/gm

/* `values`: those of the vars, in their order; without them the usual ones. */
export function write(form: Form, entries: Entries, values: string[] = []): string {
  const names = listOf(entries.tags)
  const all: Entries = {
    ...entries,
    ...databaseOf(entries.database),
    where: whereOf(form, entries),
    // Until the first point arrives, a deadman has a group without tags, whose alert would never end.
    known: names[0] && !entries.unchecked ? `, lambda: isPresent("${names[0]}")` : '',
    tags: names.map((t) => `'${t}'`).join(', '),
    id: names.map((t) => `{{ index .Tags "${t}" }}`).join(':') || (entries.measurement ?? ''),
    sign: entries.side === 'below' ? '<' : '>',
    digits: entries.digits ?? '',
    more: entries.more ? ` ${entries.more.trim()}` : ''
  }
  let i = 0
  return chooseScript(form, entries)
    .replace(VARS, (_, before, usual) => before + (values[i++] ?? usual))
    .replace(/«(\w+)»/g, (_, name) => all[name] ?? '')
}

/* --- and back --- */

const literal = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&')

function readAs(form: Form, script: string): Entries | undefined {
  const seen = new Set<string>()
  const values: string[] = []
  const variant: Entries = script.includes(STATE) ? {} : { stateless: 'yes' }
  const pattern = chooseScript(form, variant)
    .replace(VARS, '$1«#»')
    .split(/(«[\w#]+»)/)
    .map((part) => {
      const name = /^«(.+)»$/.exec(part)?.[1]
      if (!name) return literal(part)
      if (name === '#') return '(-?[\\d.]+\\w*)'
      if (name === 'where') return '(?<where>\\n +\\.where[^\\n]*)?'
      if (seen.has(name)) return `\\k<${name}>`
      seen.add(name)
      return `(?<${name}>[^\\n]*?)`
    })
    .join('')
  const found = new RegExp(`^${pattern}$`).exec(script)
  if (!found) return undefined
  for (const v of script.matchAll(VARS)) values.push(v[2] as string)
  const { db, rp, tags: names = '', more = '', where = '', known = '', id: _id, sign: _sign, ...rest } = found.groups ?? {}
  const entries: Entries = { ...rest, ...variant, database: `${db}.${rp}`, tags: names.replace(/'/g, ''), more: more.slice(1) }
  entries.filter = writeFilters(readFilters(where))
  const hasChecks = !!names || form.entries.some((e) => e.kind === 'field')
  if (hasChecks && !(where + known).includes('isPresent("')) entries.unchecked = 'yes'
  if (form.entries.some((e) => e.choices?.every(([value]) => value !== entries[e.name]))) return undefined
  if (entries.to !== 'topic' && entries.to !== 'onCall') return undefined
  return write(form, entries, values) === script ? entries : undefined
}

export function read(script: string): { form: Form; entries: Entries } | undefined {
  for (const form of FORMS) {
    const entries = readAs(form, script)
    if (entries) return { form, entries }
  }
  return undefined
}

/* The beginning of a rule that is written in the editor. */
export const SCRIPT: Form = {
  id: 'script',
  title: '',
  example: '',
  entries: [...cpu, allCores, tags(), ...ends],
  script: `${BEGIN}${FROM}    |alert()
        .id('{{ .TaskName }}:{{ .Group }}')
        .crit(lambda: "«field»" > 90.0)
        .stateChangesOnly()
        .«to»('«topic»')
`
}

export const usualEntries = (form: Form): Entries => Object.fromEntries(form.entries.map((e) => [e.name, e.usual]))

export const valuesIn = (script: string): string[] => [...script.matchAll(VARS)].map((v) => v[2] as string)
