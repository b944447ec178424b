/* One alert of a backtest, with the values of its series around it. */

import { Button, Mark, Refusal } from '../../components/button'
import { Dialog } from '../../components/prompt'
import { clock, count, duration, now, span, title } from '../../lib/format'
import { Curve, type Limits } from './backtest_chart'
import type { Range } from './range_picker'
import { type Question, type TriedAlert, useBacktest } from './use_backtest'

const AROUND = 30 * 60_000

export function OneAlert({
  a,
  all,
  question: { compare: _, ...question },
  limits,
  open,
  setRange
}: {
  a: TriedAlert
  all: TriedAlert[]
  question: Question
  limits: Limits | undefined
  open: (a?: TriedAlert) => void
  setRange: (range: Range) => void
}) {
  const [begin, lasts] = [Date.parse(a.begin), duration(a.duration)]
  const around = Math.max(AROUND, lasts / 2)
  const range: Range = [begin - around, begin + lasts + around]
  const { result, error, busy } = useBacktest({ ...question, values: 'none', curve: a.group }, range)
  const same = all.filter((o) => o.id === a.id).sort((x, y) => Date.parse(x.begin) - Date.parse(y.begin))
  const [before, after] = [same.findLast((o) => Date.parse(o.begin) < begin), same.find((o) => Date.parse(o.begin) > begin)]
  const narrow = (to: Range) => {
    setRange(to)
    open()
  }
  return (
    <Dialog label={a.id} close={() => open()} wide>
      <div class="pad tried" aria-busy={busy}>
        <p class="state">
          <Mark level={a.level} size={16} />
          <span>{`${title(a.level)} at ${clock(begin, true)}, ${a.open ? 'still open after' : 'for'} ${span(lasts)}`}</span>
        </p>
        <h2 class="big">
          <bdi>{a.id}</bdi>
        </h2>
        <p>{a.message}</p>
        <p class="muted">{a.change === 'lost' ? 'The changed rule loses it.' : count(a.notifications, 'notification')}</p>
        <Refusal error={error} />
        {result?.curve && <Curve of={result.curve} limits={limits} alerts={[a]} open={open} setRange={narrow} />}
        {busy && <progress aria-label="Progress" />}
        <div class="acts">
          <Button main label="Close" act={() => open()} />
          <Button label="Earlier alert" disabled={!before} act={() => open(before)} />
          <Button label="Later alert" disabled={!after} act={() => open(after)} />
          <Button label="Backtest only this time" act={() => narrow([range[0], Math.min(now(), range[1])])} />
        </div>
      </div>
    </Dialog>
  )
}
