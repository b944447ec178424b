/* Tests the writing of terms, and the formatting of times, headlines and nodes. Run it with: node --test web/test */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { importSources } from './sources.mjs'

const {
  formatFilterTerm,
  formatTime,
  describeSilence,
  compareMembers,
  parseDuration,
  describeNodeArguments,
  now,
  formatDuration,
  readFilterFromUrl,
  formatLatency,
  formatAlertsHeadline
} = await importSources(
  'silences/terms',
  'silences/conditions',
  'lib/format',
  'alerts/list/headline',
  'tasks/node_arguments',
  'cluster/compare_members'
)

test('the terms in the address of the form become a filter', () => {
  const query = new URLSearchParams('host=db-*&dc!=~ams|fra&level=warning&why=x&a=two words&filter=team%3Ddb')
  assert.equal(readFilterFromUrl(query, ''), 'host=db-* dc!~ams|fra a="two words" team=db')
})

test('the matchers in a link for Alertmanager keep their meaning', () => {
  const hash = `#/silences/new?filter=${encodeURIComponent('{alertname="Down", level!=x, path="a*", job=~"db.*"}')}`
  assert.equal(readFilterFromUrl(new URLSearchParams(), hash), 'alertname=Down tag.level!=x path=~"a\\\\*" job=~db.*')
})

test('a word of a filter has quotes where it needs them', () => {
  assert.equal(formatFilterTerm('host', 'db-07:/var'), 'host=db-07:/var')
  assert.equal(formatFilterTerm('host', 'a "b"\\'), 'host="a \\"b\\"\\\\"')
  assert.equal(formatFilterTerm('topic', 'a,b=c'), 'tag.topic="a,b=c"')
})

test('a text from data means itself, whatever is in it', () => {
  const signs = 'ab1*?[]\\.+^$(){}|/ -"'
  let seed = 7
  const random = (n) => {
    seed = (seed * 48271) % 2147483647
    return seed % n
  }
  for (let i = 0; i < 2000; i++) {
    const text = Array.from({ length: 1 + random(8) }, () => signs[random(signs.length)]).join('')
    const [, isRegex, written] = /^host=(~?)(.*)$/.exec(formatFilterTerm('host', text))
    const value = written.startsWith('"') ? JSON.parse(written) : written
    assert.ok(isRegex || !/[*?]/.test(value), text)
    const fits = (other) => (isRegex ? new RegExp(`^(?:${value})$`).test(other) : value === other)
    assert.ok(fits(text), text)
    assert.ok(!fits(`${text}x`) && !fits(`x${text}`), text)
  }
})

test('silences are described by what they hit', () => {
  // The server makes the terms: see tests/unit/alerts/silences/test_terms.c.
  assert.equal(describeSilence({ topic: 'disk', tags: { host: 'db-*' }, terms: ['topic=disk', 'host=db-*'] }), 'topic=disk, host=db-*')
  assert.equal(describeSilence({ alerts: ['a', 'b', 'c', 'd'].map((event) => ({ topic: 't', event })) }), 'a, b, c, 1 more')
  const matching = (value) => describeSilence({ matchers: [{ name: 'kapacitor_id', value, isRegex: true }], terms: [`event=~${value}`] })
  assert.equal(matching('Lag\\{db="a"\\}|b'), 'Lag (a), b')
  assert.equal(matching('a.*|b'), 'event=~a.*|b')
  assert.equal(describeSilence({ topic: 't', event: 'Lag{db="a"}', 'alert-names': ['Lag on a'] }), 'Lag on a')
  assert.equal(describeSilence({ event: 'db-*', 'alert-names': ['Lag on a'], terms: ['event=db-*'] }), 'event=db-*')
})

test('times', () => {
  const minute = 60_000
  assert.deepEqual([0, 59_000, 31 * minute, 89 * minute, 125 * minute, 24 * 60 * minute].map(formatDuration), [
    '0 s',
    '59 s',
    '31 min',
    '89 min',
    '2 h',
    '1 d'
  ])
  assert.equal(parseDuration('1h26m40.5s'), 5_200_500)
  assert.equal(formatLatency('187ms'), '0.2 s')
  assert.equal(formatLatency('3.2ms'), '4 ms')
  assert.match(formatTime(now()), /^\d\d:\d\d$/)
  assert.match(formatTime(now() - 30 * 24 * 60 * minute), /^\d+ \w+$/)
})

test('the head is the answer', () => {
  const none = { CRITICAL: 0, WARNING: 0, INFO: 0 }
  const head = (free, taken, isFiltered) =>
    formatAlertsHeadline({ free: { ...none, ...free }, taken: { ...none, ...taken }, silenced: { ...none, CRITICAL: 1 } }, { isFiltered })
  assert.equal(head({ CRITICAL: 2, WARNING: 1 }, { CRITICAL: 1 }), '3 critical alerts, 2 not acknowledged')
  assert.equal(head({ CRITICAL: 1 }), '1 critical alert, not acknowledged')
  assert.equal(head({}, { CRITICAL: 2 }), '2 critical alerts, acknowledged')
  assert.equal(head({ WARNING: 1 }), '1 warning, not acknowledged')
  assert.equal(head(), 'Nothing is wrong')
  assert.equal(head({}, {}, true), 'No open alert matches')
  assert.equal(head({ CRITICAL: 2859 }, { CRITICAL: 1 }), '2,860 critical alerts, 2,859 not acknowledged')
})

test('a node says what it was made with', () => {
  const script = `var data = stream
    |from()
        .measurement('disk')
        // all but these
        .where(lambda: "path" != 'a)b' AND "x" > 1)
        .groupBy('host', 'dc')
var other = data
    |window().period(2m).every(10s)
    |mean('used').as('used')
    |alert().crit(lambda: "used" > 95).topic('disk')`
  const at = (text) => {
    const before = script.slice(0, script.indexOf(text)).split('\n')
    return [before.length, before.at(-1).length + 1]
  }
  assert.equal(describeNodeArguments(script, ...at('from()')), `measurement disk, where "path" != a)b AND "x" > 1, groupBy host, dc`)
  assert.equal(describeNodeArguments(script, ...at('window()')), 'period 2m, every 10s')
  assert.equal(describeNodeArguments(script, ...at('mean(')), 'used, as used')
  assert.equal(describeNodeArguments(script, ...at('alert()'), 'topic'), 'topic disk')
  assert.equal(describeNodeArguments('', 1, 1), '')
  assert.equal(describeNodeArguments(script), '')
})

test('members that see the same agree', () => {
  const a = { id: 'a', reaches: ['b', 'c'], open: { CRITICAL: 1 } }
  assert.equal(compareMembers(a, { id: 'b', reaches: ['c', 'a'], open: { CRITICAL: 1 } }), '')
  assert.equal(compareMembers(a, { id: 'b' }), '')
  assert.notEqual(compareMembers(a, { id: 'b', reaches: ['c'], open: { CRITICAL: 1 } }), '')
  assert.notEqual(compareMembers(a, { id: 'b', reaches: ['a', 'c'], open: { CRITICAL: 2 } }), '')
})
