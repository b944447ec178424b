// usage: node write.cjs URL CALL PRECISION MEASUREMENT. Prints the result of the call as JSON.
const two = require('@influxdata/influxdb-client')
const apis = require('@influxdata/influxdb-client-apis')
const three = require('@influxdata/influxdb3-client')

const [url, call, precision, name] = process.argv.slice(2)
const token = 'user:password'
const time = new Date('2020-09-13T12:26:41Z')
const gzipThreshold = precision === 'ms' ? 1 : 10000
const defaultTags = { site: 'north, 1=a' }

function writeWithThree(data, options) {
  const client = new three.InfluxDBClient({ host: url, token, database: 'npm/week' })
  return client.write(data, undefined, undefined, { precision, gzipThreshold, defaultTags, ...options }).finally(() => client.close())
}

function makePoint() {
  return three.Point.measurement(name).setTag('name', 'a b').setFloatField('t', 21.5).setIntegerField('n', 3)
    .setStringField('s', 'x "y" z').setBooleanField('ok', true).setTimestamp(time)
}

const calls = {
  two() {
    const api = new two.InfluxDB({ url, token }).getWriteApi('any', 'npm/week', precision, { gzipThreshold, defaultTags, maxRetries: 0 })
    api.writePoint(new two.Point(name).tag('name', 'a b').floatField('t', 21.5).intField('n', 3)
      .stringField('s', 'x "y" z').booleanField('ok', true).timestamp(time))
    return api.close()
  },
  three: () => writeWithThree(makePoint(), { useV2Api: false, noSync: precision === 's' }),
  threeByV2: () => writeWithThree(makePoint(), { useV2Api: true }),
  partial: () => writeWithThree([`${name} v=1 1`, `${name} v= 2`], { useV2Api: false, acceptPartial: true })
    .catch((error) => error.lineErrors.map((line) => line.lineNumber)),
  async status() {
    const client = new two.InfluxDB({ url, token })
    await new apis.PingAPI(client).getPing()
    return [(await new apis.HealthAPI(client).getHealth()).status, (await new apis.ReadyAPI(client).getReady()).status]
  },
}

calls[call]().then((result) => console.log(JSON.stringify(result ?? null)))
