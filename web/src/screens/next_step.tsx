/* What a new installation lacks on the way to its first notification: data, a rule, a handler. */
import { ROOT } from '../route'
import { useAnswer, useMembers } from '../server'
import type { Responses } from '../types'

export function HowToWrite() {
  return (
    <>
      Add this output to Telegraf:
      <pre>{`[[outputs.influxdb]]\n  urls = ["${location.origin}${ROOT}"]\n  database = "telegraf"\n  skip_database_creation = true`}</pre>
    </>
  )
}

export function NextStep() {
  const figures = useMembers(10_000)?.find((m) => m.asked)?.figures
  const written = useAnswer<Responses['listData']>('/data', '', 4000).value?.measurements
  const handlers = useAnswer<Responses['listAllHandlers']>('/alerts/handlers', 'handlers deliveries').value?.handlers
  if (!figures || !written || !handlers || (figures.tasks && handlers.length)) return null
  return (
    <div class="part">
      <h2>Next step</h2>
      {figures.tasks ? (
        <p>There is no handler, so an alert would notify nobody.</p>
      ) : written.length ? (
        <p>Data arrive. A rule says when they raise an alert, and who is notified.</p>
      ) : (
        <div>
          No data have arrived. <HowToWrite />
        </div>
      )}
      <div class="acts">
        <a class="b main" href={figures.tasks ? '/deliveries?new=ops' : '/new'}>
          {figures.tasks ? 'New handler' : 'New rule'}
        </a>
      </div>
    </div>
  )
}
