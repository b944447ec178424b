/* Tests the logic behind the forms of rules, handlers and schedules. Run it with: node --test web/test */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { importSources } from './sources.mjs'

const {
  listAlternatives,
  notifySchedule,
  extractAsVar,
  setRuleValue,
  parseChangedOptions,
  fitToMeasurement,
  isCounter,
  EXAMPLES,
  listPeople,
  serializeSchedule,
  findMixedTags,
  getStartOfWeek,
  clipShiftsToWeek,
  proposeEntries,
  parseFilters,
  formatWallTime,
  findValueOfLimit,
  formatFilters,
  createTimeZone,
  formatTickDuration,
  FORMS,
  mergeRules,
  recognizeForm,
  normalizeValue,
  stepValue,
  parseTickDuration,
  getInitialEntries,
  readVarValues,
  applyVars,
  generateScript,
  validateEntry
} = await importSources(
  'rules/values/rule_values',
  'rules/forms/forms',
  'rules/forms/entries',
  'rules/paging',
  'rules/forms/form_script',
  'rules/forms/tag_filters',
  'rules/forms/fit_to_data',
  'handlers/options',
  'oncall/time_zone',
  'oncall/schedule_draft',
  'rules/versions/diff'
)

const value = (text, type = 'float', more = {}) => ({
  name: 'warn',
  label: '',
  type,
  text,
  line: 1,
  column: 12,
  length: text.length,
  ...more
})

test('steps', () => {
  assert.equal(stepValue(value('80.0'), 1), '82.0')
  assert.equal(stepValue(value('82.0'), -1, '80.0'), '80.0')
  assert.equal(stepValue(value('0.5'), 1), '0.51')
  assert.equal(stepValue(value('5', 'int'), 1), '6')
  assert.equal(stepValue(value('0.0'), 1), '1.0')
  for (const [from, up, down] of [
    ['5m', '10m', '2m'],
    ['45s', '1m', '30s'],
    ['1m', '2m', '30s'],
    ['1h', '2h', '30m'],
    ['45m', '1h', '30m']
  ]) {
    assert.equal(stepValue(value(from, 'duration'), 1), up)
    assert.equal(stepValue(value(from, 'duration'), -1), down)
  }
  assert.deepEqual(listAlternatives(value('82.0'), '80.0').map(Number), [72, 74, 76, 78, 80, 82, 84, 86, 88, 90])
  assert.deepEqual(listAlternatives(value('2', 'int'), '2').map(Number), [1, 2, 3, 4, 5, 6, 7])
})

test('what is typed', () => {
  assert.equal(normalizeValue('float', ' 82 '), '82.0')
  assert.equal(normalizeValue('float', '1e3'), undefined)
  assert.equal(normalizeValue('int', '8.5'), undefined)
  assert.equal(normalizeValue('duration', '5 m'), '5m')
  assert.equal(formatTickDuration(90e9), '90s')
  assert.equal(parseTickDuration('2h'), 7200e9)
})

test('a value is written at its place, and nothing else changes', () => {
  const script = 'var warn = 80.0 var crit = 95.0\nstream|from()'
  const values = [value('80.0'), value('95.0', 'float', { name: 'crit', column: 28 })]
  const first = setRuleValue({ script, vars: {} }, values, values[0], '100.0')
  const second = setRuleValue(first.rule, first.values, first.values[1], '7.0')
  assert.equal(second.rule.script, 'var warn = 100.0 var crit = 7.0\nstream|from()')
  const vars = { warn: { type: 'float', value: 70 } }
  assert.equal(applyVars(values, vars)[0].text, '70')
  const given = setRuleValue({ script, vars }, values, values[0], '72.0').rule
  assert.deepEqual([given.script, given.vars.warn.value], [script, 72])
  const ofTemplate = setRuleValue({ script, vars: {} }, values, values[1], '96.0', { isFromTemplate: true }).rule
  assert.deepEqual([ofTemplate.script, ofTemplate.vars], [script, { crit: { type: 'float', value: 96 } }])
  const limit = value('80.0', 'float', { name: undefined, level: 'warn' })
  assert.equal(
    extractAsVar({ script, vars: {} }, limit).script,
    `var limit_of_the_condition = 80.0 ${script.replace('80.0', 'limit_of_the_condition')}`
  )
})

test('two changes in different lines are combined', () => {
  const rule = (script, vars = {}) => ({ script, vars })
  const base = 'a\nb\nc\nd\ne\n'
  assert.equal(mergeRules(rule(base.replace('a', '1')), rule(base), rule(base.replace('e', '5'))).script, '1\nb\nc\nd\n5\n')
  assert.equal(mergeRules(rule(base.replace('a', '1')), rule(base), rule(base.replace('a', '5'))), undefined)
  const v = (value) => ({ x: { type: 'int', value } })
  assert.equal(mergeRules(rule(base, v(1)), rule(base, v(1)), rule(base, v(2))).vars.x.value, 2)
  assert.equal(mergeRules(rule(base, v(3)), rule(base, v(1)), rule(base, v(2))), undefined)
})

test('form, script, form gives the same', () => {
  assert.equal(FORMS.length, 10)
  for (const form of FORMS) {
    const entries = {
      ...getInitialEntries(form),
      routingTags: 'team',
      runbook: 'https://wiki/cpu?a=1&b=$&',
      tags: 'host, dc',
      measurement: 'a.b (c)'
    }
    if (form.fields.some((e) => e.name === 'side')) entries.side = 'below'
    Object.assign(entries, { to: 'onCall', filter: `("dc" == 'a) b' OR "dc" == '\\C:') AND "role" != '"x"'` })
    const values = readVarValues(form.script).map((v) => v.replace(/^\d/, '7'))
    const script = generateScript(form, entries, values)
    assert.ok(!/[«»]/.test(script), script)
    const found = recognizeForm(script)
    assert.equal(found?.form.id, form.id)
    assert.equal(generateScript(form, found.entries, readVarValues(script)), script)
    assert.deepEqual(readVarValues(script), values)
    assert.equal(recognizeForm(script.replace('}}:{{', '}}: {{')), undefined, 'one more space in a text')
    assert.equal(recognizeForm(`${script}    |log()\n`), undefined, 'another node')
    assert.equal(recognizeForm(generateScript(form, getInitialEntries(form)))?.form.id, form.id)
  }
  assert.ok(validateEntry(FORMS[0].fields[1], "it's"))
  assert.ok(validateEntry(FORMS[0].fields[0], 'telegraf'))
  assert.equal(validateEntry(FORMS[0].fields[1], 'cpu'), undefined)
})

test('a script that no form generates opens in the editor', () => {
  const script = generateScript(FORMS[0], getInitialEntries(FORMS[0]))
  assert.equal(recognizeForm(script)?.form.id, FORMS[0].id)
  assert.equal(recognizeForm(script.replace(/ +\.where.*\n/, '')), undefined)
  assert.equal(recognizeForm(script.replace('.topic(', ".message('m')\n        .topic(")), undefined)
  assert.equal(recognizeForm(script.replace('.topic(', '.log(')), undefined)
})

test('the tags for routing are in the groups, but not in the event ID', () => {
  for (const form of FORMS) {
    const script = generateScript(form, { ...getInitialEntries(form), tags: 'host', routingTags: 'team, host' })
    assert.ok(script.includes(".groupBy('host', 'team')") && script.includes(`.id('{{ .TaskName }}:{{ index .Tags "host" }}')`), script)
    assert.ok(!script.includes('.message('), script)
    const { tags, routingTags } = recognizeForm(script).entries
    assert.deepEqual([tags, routingTags], ['host', 'team'])
  }
})

test('a schedule keeps the keys that were not typed', () => {
  const rotations = [{ people: ['ann'], change: ['09:00', '21:00'], every: 2 }]
  const stored = { schedule: 'db', 'user-agent': 'x', rotations, steps: [{ notify: 'next' }, { notify: { schedule: 'web' }, after: '5m' }] }
  assert.deepEqual(serializeSchedule(stored), stored)
  const typed = { id: ' db ', repeat: ' ', rotations: [{ people: 'ann,ben, ', every: '2', hours: '' }], steps: [{ notify: ['eva, ann'] }] }
  assert.deepEqual(serializeSchedule(typed), {
    id: 'db',
    rotations: [{ people: ['ann', 'ben'], every: 2 }],
    steps: [{ notify: ['eva', 'ann'] }]
  })
  assert.deepEqual(listPeople(typed), ['ann', 'ben', 'eva'])
  assert.deepEqual(serializeSchedule({ calendar: 'a.ics', rotations: [] }), { calendar: 'a.ics' })
})

test('filters stay the same through their condition', () => {
  let seed = 1
  const pick = (all) => {
    seed = (seed * 48271) % 2147483647
    return all[seed % all.length]
  }
  const text = (letters) => Array.from({ length: pick([1, 2, 5]) }, () => pick(letters)).join('')
  const sorted = (all) => all.map((f) => JSON.stringify(f)).sort()
  for (let i = 0; i < 500; i++) {
    const filter = () => ({
      tag: text(['a', ' ', '(', '=']),
      op: pick(['==', '!=']),
      value: text(['a', '"', ' == ', ' AND ', ')', '\\C', ''])
    })
    const filters = Array.from({ length: pick([0, 1, 2, 4]) }, filter)
    const script = generateScript(FORMS[0], { ...getInitialEntries(FORMS[0]), filter: formatFilters(filters) })
    assert.deepEqual(sorted(parseFilters(recognizeForm(script)?.entries.filter)), sorted(filters), script)
  }
})

test('a form is fitted to the data', () => {
  const tags = (all) => Object.entries(all).map(([name, values]) => ({ name, values, count: values.length }))
  const of = (name, series, field, all) => ({
    database: 'a.b.autogen',
    name,
    series,
    fields: [{ name: field, type: 'float' }],
    tags: tags(all)
  })
  const cores = of('cpu', 4, 'usage_idle', { cpu: ['cpu0', 'cpu1'], host: ['a', 'b'] })
  const disk = of('disk', 4, 'free', { device: ['x', 'y'], host: ['a', 'b'], path: ['/', '/var'] })
  const [limit] = FORMS
  const entries = proposeEntries(limit, [disk, cores])
  assert.deepEqual([entries.field, entries.filter, entries.tags], ['usage_idle', '', 'host, cpu'])
  assert.match(generateScript(limit, entries), /^dbrp "a.b"."autogen"/)
  assert.equal(fitToMeasurement(limit, entries, disk).tags, 'host, path')
  assert.deepEqual(findMixedTags(limit, { tags: 'host' }, disk), ['path', 'device'])
  assert.deepEqual(findMixedTags(limit, { tags: 'host', filter: `"path" == '/'` }, disk), [])
  assert.deepEqual(proposeEntries(limit, []), getInitialEntries(limit))
})

const describeMeasurement = (name, ...fields) => ({
  database: 'telegraf.autogen',
  name,
  series: 1,
  fields: fields.map((field) => ({ name: field, type: 'float' })),
  tags: []
})
const getForm = (id) => FORMS.find((form) => form.id === id)

test('a form proposes the field that suits its limits', () => {
  const limit = getForm('limit')
  const choose = (...data) => fitToMeasurement(limit, getInitialEntries(limit), describeMeasurement(...data)).field
  assert.equal(choose('disk', 'free', 'inodes_total', 'inodes_used_percent', 'total', 'used_percent'), 'used_percent')
  assert.equal(choose('mem', 'active', 'available_percent', 'used_percent'), 'used_percent')
  assert.equal(choose('cpu', 'time_user', 'usage_idle', 'usage_system'), 'usage_system')
  assert.equal(choose('net', 'bytes_recv', 'speed'), 'speed')
  const [disk] = EXAMPLES
  const all = [describeMeasurement('cpu', 'usage_user'), describeMeasurement('disk', 'free', 'used_percent')]
  for (const known of [all, all.slice(0, 1)]) {
    const { measurement, field } = proposeEntries(limit, known, disk.entries)
    assert.deepEqual([measurement, field], ['disk', 'used_percent'])
  }
})

test('no limit is proposed for a counter', () => {
  const seconds = { ...describeMeasurement('node_cpu_seconds_total', 'value'), series: 100 }
  const inFields = describeMeasurement('prometheus_remote_write', 'http_requests_total', 'request_seconds_count')
  const load = describeMeasurement('node_load1', 'value')
  for (const id of ['limit', 'for_a_time', 'mean', 'change', 'week_ago']) {
    assert.equal(proposeEntries(getForm(id), [seconds, inFields, load]).measurement, 'node_load1')
    assert.deepEqual(proposeEntries(getForm(id), [seconds, inFields]), getInitialEntries(getForm(id)))
  }
  assert.equal(proposeEntries(getForm('full_soon'), [seconds, load]).measurement, 'disk', 'it needs a percentage')
  assert.equal(proposeEntries(getForm('rate'), [seconds]).measurement, 'node_cpu_seconds_total')
  assert.ok(isCounter('net', 'err_in') && !isCounter('disk', 'inodes_total') && !isCounter('constructor', 'value'))
})

test('the limit of a curve is the value in its line', () => {
  const [warn, crit] = [value('80.0'), value('95.0', 'float', { name: 'crit' })]
  const script = '.warn(lambda: "warn" > crit)\n.crit(lambda: "x" > crit OR "x" < warn)'
  assert.equal(findValueOfLimit(script, [warn, crit], { line: 1, value: 0 }), crit)
  assert.equal(findValueOfLimit(script, [warn, crit], { line: 2, value: 80 }), warn)
})

test('typed options get the type of their descriptor', () => {
  const all = ['string', 'number', 'bool', 'duration', 'list', 'map'].map((type) => ({ name: type, type }))
  const typed = { string: ' ', number: '5', bool: false, duration: '1m30s', list: 'a, b\n\nc', map: 'X-Key: a: b' }
  const wanted = { string: undefined, number: 5, bool: false, duration: 90e9, list: ['a, b', 'c'], map: { 'X-Key': 'a: b' } }
  assert.deepEqual(parseChangedOptions(all, typed), wanted)
  assert.deepEqual(parseChangedOptions(all, { duration: '30s' }, { isForService: true }), { duration: '30s' })
  for (const wrong of [{ number: '5,5' }, { duration: '30' }, { map: 'a' }]) assert.throws(() => parseChangedOptions(all, wrong))
})

test('weeks follow the clocks of the zone across a change to summer time', () => {
  const berlin = createTimeZone('Europe/Berlin')
  const monday = getStartOfWeek(berlin.toWallTime(Date.parse('2027-03-28T21:59:00Z')))
  assert.equal(formatWallTime(monday), 'Mon 22 Mar 00:00')
  assert.equal(berlin.toInstant(Date.parse('2027-03-28T01:30Z')), Date.parse('2027-03-28T00:30Z'))
  assert.equal(berlin.toInstant(Date.parse('2027-03-28T09:00Z')), Date.parse('2027-03-28T07:00Z'))
  const shifts = [{ people: ['ann'], from: '2027-03-22T08:00:00Z', to: '2027-03-29T07:00:00Z' }]
  const times = (week) => clipShiftsToWeek(shifts, berlin, week).map((p) => `${formatWallTime(p.from)} to ${formatWallTime(p.to)}`)
  assert.deepEqual(times(monday), ['Mon 22 Mar 09:00 to Mon 29 Mar 00:00'])
  assert.deepEqual(times(monday + 7 * 86_400_000), ['Mon 29 Mar 00:00 to Mon 29 Mar 09:00'])
  assert.equal(createTimeZone('Nowhere/Else').name, 'UTC')
})

test('every form pages at its highest level, and keeps paging for warnings with another schedule', () => {
  for (const form of FORMS) {
    const paging = { to: 'onCall', topic: 'web' }
    assert.deepEqual(notifySchedule(form, 'web'), form.id === 'limit' ? { to: 'topic', topic: 'oncall-web' } : paging, form.id)
    assert.deepEqual(notifySchedule(form, 'web', { to: 'onCall', topic: 'ops' }), paging, form.id)
  }
})
