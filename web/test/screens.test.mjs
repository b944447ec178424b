/* Tests the names of alerts, axis labels, cluster events, and the input and errors of forms. Run it with: node --test web/test */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { importSources } from './sources.mjs'

const {
  labelTimes,
  listDistinguishingValues,
  listClusterEvents,
  findingToError,
  formatAlertId,
  getAlertName,
  rememberMembers,
  shortenIds,
  getAlertSummary
} = await importSources(
  'charts/axis_labels',
  'cluster/cluster_events',
  'components/field_errors',
  'alerts/history_texts',
  'cluster/member_names',
  'alerts/alert_names'
)

let seed = 11
function random(n) {
  seed = (seed * 48271) % 2147483647
  return seed % n
}

test('rows show the values in which they differ', () => {
  const row = (name, tags) => ({
    id: `${name}{a="b"}`,
    count: 1,
    identity: { origin: 'prometheus', name: `${name} on db-1` },
    tags: { env: 'prod', instance: 'db-1', ...tags }
  })
  const fromScript = { id: 'db-1', task: 'cpu', count: 1, identity: { origin: 'task', name: 'db-1' } }
  const rows = [row('Full', { path: '/' }), row('Full', { path: '/var' }), row('Down'), fromScript]
  assert.deepEqual(listDistinguishingValues(rows), [['/'], ['/var'], [], ['cpu']])
  assert.equal(formatAlertId('Slow{env="a,\\"b",instance="api-1",severity="page"}'), 'Slow (a,"b, api-1)')
  assert.equal(formatAlertId('cpu:{host}'), 'cpu:{host}')
})

test('the labels of a time axis never overlap', () => {
  for (let i = 0; i < 300; i++) {
    const [to, length, width] = [Date.now(), Math.round(1000 * 1.1 ** random(140)), 150 + random(1200)]
    const labels = labelTimes(to - length, to, width)
    for (let n = 1; n < labels.length; n++) assert.ok(((labels[n][0] - labels[n - 1][0]) / length) * width > 7 * labels[n][1].length)
  }
  assert.ok(labelTimes(Date.now() - 540_000, Date.now(), 400).length >= 3)
})

test('an error finds its field', () => {
  const locate = (field) => {
    const error = findingToError({ field, reason: 'must be a day', message: 'the whole message' })
    return [error.field, error.message]
  }
  assert.deepEqual(locate('/options/from'), ['from', 'Must be a day.'])
  assert.deepEqual(locate('/rotations/0/from'), ['from', 'Must be a day.'])
  assert.deepEqual(locate('/rotations/1/from'), ['from-2', 'Must be a day.'])
  assert.deepEqual(locate('/rotations/1'), [undefined, 'the whole message'])
  assert.deepEqual(locate(undefined), [undefined, 'the whole message'])
})

test('what several members have logged is one event', () => {
  const entry = (name, kind) => ({ time: '2027-01-01T10:00:00Z', name, kind, text: '', level: 'warn', fields: { member: 'id-3' } })
  const entries = ['failed', 'alive', 'failed'].flatMap((kind) => [entry('a', kind), entry('b', kind)])
  assert.deepEqual(
    listClusterEvents(entries, [{ id: 'id-3', name: 'c' }]).map((e) => e.text),
    ['c went down', 'c came online', 'c went down']
  )
})

test('sentences of the server lose their long IDs', () => {
  assert.equal(formatAlertId("host=a:from1 for task 'silent'"), 'silent (host=a)')
  assert.equal(shortenIds('acknowledgement 0a9db5c0-4da1-4246-9c98-8b7629e9879c of ann'), 'the acknowledgement of ann')
  assert.equal(shortenIds('refused Lag{env="a}",instance="pg",severity="page"} and 2 more'), 'refused Lag (a}, pg) and 2 more')
})

test('an alert about a member has its name', () => {
  rememberMembers([{ name: 'serverC', 'rpc-address': '10.0.0.3:9091' }])
  const summary = 'member 32987cf0-c7bc-4519-acd6-1d615cb1bd34 (10.0.0.3:9091) has been down for 50s: it does not answer'
  assert.equal(getAlertName({ title: '10.0.0.3 is down' }), 'serverC is down')
  assert.equal(getAlertName({ title: '10.0.0.30 is down' }), '10.0.0.30 is down')
  assert.equal(getAlertSummary({ summary }), 'It has been down for 50s: it does not answer')
})

test('members on one host are told apart by their ports', () => {
  rememberMembers([1, 2].map((n) => ({ id: `${n}`, name: 'lab', 'api-address': `lab:${n}9092`, 'rpc-address': `lab:${n}9091` })))
  assert.equal(getAlertName({ title: 'lab:29091 is down' }), 'lab:29092 is down')
})
