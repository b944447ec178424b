/* Draws the nodes of a task, with the points that each one emits and drops, and its output at the selected time. */

import { useEffect, useRef, useState } from 'preact/hooks'
import type { Evaluation, PipelineNode } from '../api/types'
import { formatBytes, formatLevelLowercase, formatNumber, formatPercent, MINUTE, pluralize } from '../lib/format'
import { describeNodeArguments } from './node_arguments'

interface Snapshot {
  time: number
  nodes: PipelineNode[]
}

/* Returns a function that gives the increase of a node's counter per millisecond, or undefined while that is unknown. It averages over
 * up to two minutes, because points arrive in bursts and windows are emitted rarely. */
export function useRates(
  nodes: PipelineNode[] | undefined,
  time: number
): (name: string, getCounter: (node: PipelineNode) => number) => number | undefined {
  const snapshots = useRef<Snapshot[]>([])
  const [oldest, setOldest] = useState<Snapshot>()
  useEffect(() => {
    if (!nodes) return
    snapshots.current = [...snapshots.current.filter((item) => time - item.time < 2 * MINUTE), { time, nodes }]
    setOldest(snapshots.current[0])
  }, [nodes])
  return (name, getCounter) => {
    const current = nodes?.find((node) => node.node === name)
    const old = oldest?.nodes.find((node) => node.node === name)
    const ms = time - (oldest?.time ?? time)
    if (!current || !old || ms < 4000) return undefined
    const increase = getCounter(current) - getCounter(old)
    return increase > 0 || ms > MINUTE || !getCounter(current) ? Math.max(0, increase) / ms : undefined
  }
}

const formatValue = (v: number): string => formatNumber(Number(v.toPrecision(6)))

/* Returns the level and the distance to the next one, as in "OK, 1 below warning". */
function describeLevel(evaluation: Evaluation): string {
  // Find the lowest level whose condition is false. `nearest.short` is the distance to its limit.
  const next = [...(evaluation.conditions ?? [])].reverse().find((c) => c.holds === false && c.nearest)
  const level = formatLevelLowercase(evaluation.level ?? 'OK')
  if (!next?.nearest) return level
  return `${level}, ${formatValue(next.nearest.short)} ${next.nearest.op.startsWith('>') ? 'below' : 'above'} ${formatLevelLowercase(next.level)}`
}

function NodeOutput({ node, evaluation }: { node: PipelineNode; evaluation: Evaluation | undefined }) {
  const texts = Object.entries(node.values ?? {}).map(([field, v]) => `${field} ${formatValue(v)}`)
  for (const [field, [low, high]] of Object.entries(node.ranges ?? {}))
    texts.push(`${field} ${formatValue(low)}${low === high ? '' : ` to ${formatValue(high)}`}`)
  if (node.points) texts.unshift(pluralize(node.points, 'point'))
  if (evaluation?.at && node.node === evaluation.node) texts.push(describeLevel(evaluation))
  return texts.length ? <div class="node-output">{texts.join(', ')}</div> : null
}

function NodeItem({ node, evaluation, script, isBranch, width, getRate }: NodeItemProps) {
  const hasRate = getRate(node.node, (other) => other.out) !== undefined
  const formatCounter = (getCounter: (node: PipelineNode) => number): string =>
    formatNumber(hasRate ? Math.round((getRate(node.node, getCounter) ?? 0) * MINUTE) : getCounter(node))
  const text = describeNodeArguments(script, node.line, node.character, node.kind === 'alert' ? 'topic' : undefined)
  return (
    <li class={isBranch ? 'branch' : ''} style={{ '--edge-width': `${width}px` }}>
      <p>
        <b>{node.node}</b> <span class="mono muted">{text}</span>
      </p>
      <NodeOutput node={node} evaluation={evaluation} />
      {node.dropped.map((drop) => (
        <div key={drop.why} class="node-dropped">
          <b>{formatCounter((other) => other.dropped.find((x) => x.why === drop.why)?.count ?? 0)}</b> dropped: {drop.why}
        </div>
      ))}
      {node.errors.map((failure) => (
        <div key={failure.error} class="node-dropped error-text">
          <b>{formatNumber(failure.count)}</b> failed: {failure.error}
        </div>
      ))}
      {node.edges?.length ? (
        <div class="node-rate">
          <b>
            {formatCounter((other) => other.out)}
            {node.emits === 'batches' && ' batches'}
          </b>{' '}
          {hasRate ? 'a minute' : 'so far'}
        </div>
      ) : null}
    </li>
  )
}

interface NodeItemProps {
  node: PipelineNode
  evaluation: Evaluation | undefined
  script: string
  isBranch: boolean
  width: number
  getRate: ReturnType<typeof useRates>
}

export function Pipeline({
  nodes,
  evaluation,
  script,
  getRate
}: {
  nodes: PipelineNode[]
  evaluation: Evaluation | undefined
  script: string
  getRate: NodeItemProps['getRate']
}) {
  const maxOutput = Math.max(1, ...nodes.map((node) => node.out))
  return (
    <ol class="pipeline">
      {nodes.map((node, i) => (
        <NodeItem
          key={node.node}
          {...{ node, evaluation, script, getRate }}
          isBranch={
            i > 0 && node.parents[0] !== nodes[i - 1]?.node && nodes.slice(i + 1).some((other) => other.parents[0] === node.parents[0])
          }
          width={2 + Math.round((12 * node.out) / maxOutput)}
        />
      ))}
    </ol>
  )
}

/* Shows the processor time and the memory of all nodes together. */
export function ResourceUse({ nodes, getRate }: { nodes: PipelineNode[]; getRate: NodeItemProps['getRate'] }) {
  const memoryBytes = nodes.reduce((sum, node) => sum + node.bytes, 0)
  const groups = Math.max(...nodes.map((node) => node.groups))
  const cpu = nodes.map((node) => getRate(node.node, (other) => other.cpu_ns)).reduce<number>((sum, item) => sum + (item ?? 0), 0) / 1e6
  return (
    <div class="section at-bottom">
      <h2>Resource use</h2>
      <p class="muted">
        {formatPercent(cpu)} of one processor, {formatBytes(memoryBytes)}.{' '}
        {groups > 0 && `${formatBytes(memoryBytes / groups)} per series.`}
      </p>
    </div>
  )
}
