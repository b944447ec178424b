/* The way of the points through a task: what each node does with them, live, and what it had passed on at a chosen time. */
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Node, Why } from '../api/types'
import { bytes, count, number, percent, word } from '../lib/format'
import { madeWith } from './node_arguments'

interface Rate {
  at: number
  nodes: Node[]
}

const MINUTE = 60_000

/* Per ms, over up to two minutes: points arrive in bursts, and windows rarely. Nothing: not known yet. */
export function useRates(nodes: Node[] | undefined, at: number): (name: string, of: (n: Node) => number) => number | undefined {
  const seen = useRef<Rate[]>([])
  const [before, setBefore] = useState<Rate>()
  useEffect(() => {
    if (!nodes) return
    seen.current = [...seen.current.filter((r) => at - r.at < 2 * MINUTE), { at, nodes }]
    setBefore(seen.current[0])
  }, [nodes])
  return (name, of) => {
    const now = nodes?.find((n) => n.node === name)
    const old = before?.nodes.find((n) => n.node === name)
    const ms = at - (before?.at ?? at)
    if (!now || !old || ms < 4000) return undefined
    const more = of(now) - of(old)
    return more > 0 || ms > MINUTE || !of(now) ? Math.max(0, more) / ms : undefined
  }
}

const value = (v: number): string => number(Number(v.toPrecision(6)))

/* "OK, 1 below a warning" */
function judged(why: Why): string {
  const next = [...(why.conditions ?? [])].reverse().find((c) => c.holds === false && c.nearest)
  const level = word(why.level ?? 'OK')
  if (!next?.nearest) return level
  return `${level}, ${value(next.nearest.short)} ${next.nearest.op.startsWith('>') ? 'below' : 'above'} ${word(next.level)}`
}

function Passed({ n, why }: { n: Node; why: Why | undefined }) {
  const texts = Object.entries(n.values ?? {}).map(([k, v]) => `${k} ${value(v)}`)
  for (const [k, [low, high]] of Object.entries(n.ranges ?? {})) texts.push(`${k} ${value(low)}${low === high ? '' : ` to ${value(high)}`}`)
  if (n.points) texts.unshift(count(n.points, 'point'))
  if (why?.at && n.node === why.node) texts.push(judged(why))
  return texts.length ? <div class="vl">{texts.join(', ')}</div> : null
}

function Step({ n, why, script, sub, width, rate }: StepProps) {
  const live = rate(n.node, (o) => o.out) !== undefined
  const a = (of: (n: Node) => number): string => number(live ? Math.round((rate(n.node, of) ?? 0) * MINUTE) : of(n))
  const text = madeWith(script, n.line, n.character, n.kind === 'alert' ? 'topic' : undefined)
  return (
    <li class={sub ? 'sub' : ''} style={{ '--w': `${width}px` }}>
      <p>
        <b>{n.node}</b> <span class="mono muted">{text}</span>
      </p>
      <Passed n={n} why={why} />
      {n.dropped.map((d) => (
        <div key={d.why} class="dr">
          <b>{a((o) => o.dropped.find((x) => x.why === d.why)?.count ?? 0)}</b> dropped: {d.why}
        </div>
      ))}
      {n.errors.map((e) => (
        <div key={e.error} class="dr bad">
          <b>{number(e.count)}</b> failed: {e.error}
        </div>
      ))}
      {n.edges?.length ? (
        <div class="eg">
          <b>
            {a((o) => o.out)}
            {n.emits === 'batches' && ' batches'}
          </b>{' '}
          {live ? 'a minute' : 'so far'}
        </div>
      ) : null}
    </li>
  )
}

interface StepProps {
  n: Node
  why: Why | undefined
  script: string
  sub: boolean
  width: number
  rate: ReturnType<typeof useRates>
}

export function Flow({ nodes, why, script, rate }: { nodes: Node[]; why: Why | undefined; script: string; rate: StepProps['rate'] }) {
  const most = Math.max(1, ...nodes.map((n) => n.out))
  return (
    <ol class="flow">
      {nodes.map((n, i) => (
        <Step
          key={n.node}
          {...{ n, why, script, rate }}
          sub={i > 0 && n.parents[0] !== nodes[i - 1]?.node && nodes.slice(i + 1).some((o) => o.parents[0] === n.parents[0])}
          width={2 + Math.round((12 * n.out) / most)}
        />
      ))}
    </ol>
  )
}

/* Of all its nodes. */
export function Cost({ nodes, rate }: { nodes: Node[]; rate: StepProps['rate'] }) {
  const held = nodes.reduce((sum, n) => sum + n.bytes, 0)
  const groups = Math.max(...nodes.map((n) => n.groups))
  const cpu = nodes.map((n) => rate(n.node, (o) => o.cpu_ns)).reduce<number>((sum, r) => sum + (r ?? 0), 0) / 1e6
  return (
    <div class="part last">
      <h2>Resource use</h2>
      <p class="muted">
        {percent(cpu)} of one processor, {bytes(held)}. {groups > 0 && `${bytes(held / groups)} per series.`}
      </p>
    </div>
  )
}
