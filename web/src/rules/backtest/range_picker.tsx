/* The time that a backtest covers. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { Button } from '../../components/button'
import { clock, now, span } from '../../lib/format'

/* So many days until now, or two times. */
export type Range = number | [from: number, to: number]

const DAY = 86_400_000
const RANGES: [number, string][] = [
  [1, '24 hours'],
  [7, '7 days'],
  [30, '30 days']
]

export const timesOf = (range: Range): [number, number] => (typeof range === 'number' ? [now() - range * DAY, now()] : range)

export const nameOf = (range: Range): string =>
  typeof range === 'number' ? (RANGES.find(([n]) => n === range)?.[1] ?? '') : `${span(range[1] - range[0])} from ${clock(range[0])}`

const localText = (time: number): string => new Date(time - new Date(time).getTimezoneOffset() * 60_000).toISOString().slice(0, 16)

export function RangeButtons({ range, set }: { range: Range; set: (range: Range) => void }) {
  const [isOpen, open] = useState(false)
  const [from, to] = timesOf(range).map(localText)
  const [isWrong, setWrong] = useState(false)
  const form = useRef<HTMLFormElement>(null)
  // The fields follow a range that was chosen in another way, and keep the focus.
  useLayoutEffect(() => {
    form.current?.reset()
    setWrong(false)
  }, [`${range}`, isOpen])
  return (
    <>
      <div class="acts" role="group" aria-label="Range">
        {RANGES.map(([n, text]) => (
          <Button key={n} label={text} on={n === range} act={() => set(n)} />
        ))}
        <Button label="Other range" on={isOpen || typeof range !== 'number'} act={() => open(!isOpen)} />
      </div>
      {isOpen && (
        <form
          ref={form}
          class="acts range"
          onSubmit={(e) => {
            e.preventDefault()
            const typed = new FormData(e.currentTarget)
            const begin = Date.parse(`${typed.get('from')}`)
            const end = Math.min(Date.parse(`${typed.get('to')}`), now()) // a deadman would alert for the future
            setWrong(!(begin < end))
            if (begin < end) set([begin, end])
          }}
        >
          <label>
            From <input class="field" type="datetime-local" name="from" required defaultValue={from} />
          </label>
          <label>
            To <input class="field" type="datetime-local" name="to" required defaultValue={to} />
          </label>
          <button class="b" type="submit">
            Backtest
          </button>
          {isWrong && (
            <b class="bad" role="alert">
              The range must begin in the past, and before its end.
            </b>
          )}
        </form>
      )}
    </>
  )
}
