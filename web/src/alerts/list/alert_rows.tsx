/* A list of alerts and incidents. src/api/console/page/console_list.c writes the same markup for the first response. */

import type { ComponentChildren } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { type AlertRow, isMany } from '../../api/types'
import { Avatar } from '../../components/avatar'
import { addressOf, bringIntoView, keyOf, Mark, moveFocus } from '../../components/button'
import { clock, count, since, span, word } from '../../lib/format'
import { listDistinctions, nameRow, summarize, taskOf } from '../alert_names'
import { describeShare } from './headline'
import { Spark } from './sparkline'

function describeNotification(e: AlertRow): ComponentChildren {
  if (!e.told?.length) return e.level === 'CRITICAL' && e.state === 'free' ? <b class="bad">not notified</b> : 'not notified'
  const last = e.told.findLast((t) => t.result === 'sent')
  if (last)
    return (
      <span class="told">
        {last.handler} <time class="line">{clock(last.time)}</time>
      </span>
    )
  return e.told.some((t) => t.result === 'given-up') ? <b class="bad">not delivered</b> : 'sending'
}

function describeStatus(e: AlertRow): ComponentChildren {
  if (e.state === 'ended') return `${word(e.was ?? 'OK')} for ${span(Date.parse(e.ended ?? '') - Date.parse(e['open-since'] ?? ''))}`
  if (e.by)
    return (
      <>
        <Avatar name={e.by.name} />
        {e.by.name} <time class="line told">{since(e.by.since)} ago</time>
      </>
    )
  return e.state === 'silenced' ? (e.inhibited ? 'inhibited' : 'silenced') : describeNotification(e)
}

interface ListOptions {
  search?: string
  selected?: AlertRow | undefined
  marked?: ReadonlySet<string>
  plot?: boolean
}

function Row({ e, values, search, selected, marked, plot }: ListOptions & { e: AlertRow; values: string[] }) {
  const ref = useRef<HTMLLIElement>(null)
  const { begun = e['open-since'], times = 1, 'open-level': level = e.level } = e.incident ?? {}
  const [isSelected, isMarked] = [e === selected, marked?.has(keyOf(e))]
  const incident = isMany(e) && e.incident
  const hasSpark = plot && !incident && !!taskOf(e)
  useEffect(() => {
    if (!isSelected) return
    bringIntoView(ref.current)
    if (document.activeElement?.matches('body, main')) moveFocus(ref.current?.querySelector('a'))
  }, [isSelected])
  return (
    <li ref={ref} class={`row is-${level}${isSelected ? ' sel' : ''}${isMarked ? ' marked' : ''}`}>
      <Mark level={level} size={16} plain />
      <a class={incident ? 'id both' : 'id'} href={addressOf(e, search)} aria-current={isSelected}>
        <bdi>{nameRow(e)}</bdi>
        {values.map((value, i) => [
          ' ',
          <bdi key={i} class="pill">
            {value}
          </bdi>
        ])}
        {times > 1 && <span class="n"> {count(times, 'time')}</span>}
        <span class="sr">
          {' '}
          {word(level)}
          {isMarked && ', marked'}
        </span>
      </a>
      <span class="msg">
        {incident ? (
          <>
            <span class="badge">Incident</span> {describeShare(incident) || count(incident.open || e.count, 'alert')}
            {incident.open > 0 && incident.open < incident.alerts && `, ${incident.alerts - incident.open} ended`}
          </>
        ) : (
          summarize(e)
        )}
      </span>
      <span class="spark">{hasSpark && <Spark e={e} />}</span>
      <span class="num">{e.state === 'ended' ? clock(e.ended) : since(begun)}</span>
      <span class="who">{describeStatus(e)}</span>
    </li>
  )
}

/* `neighbours` has all rows of the screen, if `rows` is only a section of them. */
export function Rows({ rows, neighbours = [], ...options }: ListOptions & { rows: AlertRow[]; neighbours?: AlertRow[] }) {
  const values = listDistinctions([...rows, ...neighbours])
  return (
    <ul class="rows">
      {rows.map((e, i) => (
        <Row key={keyOf(e)} e={e} values={values[i] ?? []} {...options} />
      ))}
    </ul>
  )
}
