/* The difference between two scripts, and two changes put together. */
import { diff3Merge, diffIndices } from 'node-diff3'
import { count } from '../../lib/format'
import type { Rule } from '../values/rule_values'

const lines = (text: string): string[] => text.replace(/\n$/, '').split('\n')

/* Script and vars as one text. */
const textOf = ({ script, vars }: Rule): string[] => [
  ...lines(script),
  ...Object.entries(vars).map(([name, v]) => `vars: ${name} = ${JSON.stringify(v.value)}`)
]

export const isSame = (a: Rule, b: Rule): boolean => a.script === b.script && JSON.stringify(a.vars) === JSON.stringify(b.vars)

export const changedLines = (a: Rule, b: Rule): number =>
  diffIndices(textOf(a), textOf(b)).reduce((sum, d) => sum + Math.max(d.buffer1[1], d.buffer2[1]), 0)

interface Line {
  sign: '' | '−' | '+'
  n: number
  text: string
}

const AROUND = 2

/* Changed lines with two on each side; a number stands for so many that are the same. */
function parts(before: string[], after: string[]): (Line | number)[] {
  const found: (Line | number)[] = []
  const same = (from: number, to: number, first: boolean, last: boolean) => {
    const head = first ? 0 : AROUND
    const tail = last ? 0 : AROUND
    const hidden = to - from - head - tail
    for (let i = from; i < to; i++) {
      if (hidden > 1 && i === from + head) {
        found.push(hidden)
        i += hidden
        if (i >= to) break
      }
      found.push({ sign: '', n: i + 1, text: after[i] as string })
    }
  }
  let at = 0
  for (const { buffer1, buffer2 } of diffIndices(before, after)) {
    same(at, buffer2[0], !at, false)
    for (let i = 0; i < buffer1[1]; i++) found.push({ sign: '−', n: buffer1[0] + i + 1, text: before[buffer1[0] + i] as string })
    for (let i = 0; i < buffer2[1]; i++) found.push({ sign: '+', n: buffer2[0] + i + 1, text: after[buffer2[0] + i] as string })
    at = buffer2[0] + buffer2[1]
  }
  same(at, after.length, !at, true)
  return found
}

const SAID = { '': '', '−': 'removed: ', '+': 'added: ' }

export function Difference({ from, to }: { from: Rule; to: Rule }) {
  return (
    <ol class="diff mono">
      {parts(textOf(from), textOf(to)).map((l, i) =>
        typeof l === 'number' ? (
          <li key={i} class="muted same">
            {count(l, 'line')} without a change
          </li>
        ) : (
          <li key={i} class={l.sign === '+' ? 'added' : l.sign ? 'removed' : ''}>
            <i aria-hidden="true">{l.n}</i>
            <b aria-hidden="true">{l.sign}</b>
            <span class="sr">{SAID[l.sign]}</span>
            <span>{l.text || ' '}</span>
          </li>
        )
      )}
    </ol>
  )
}

/* Two changes of one script. Nothing: they are in the same lines. */
export function merge(mine: Rule, base: Rule, theirs: Rule): Rule | undefined {
  const regions = diff3Merge(lines(mine.script), lines(base.script), lines(theirs.script))
  if (regions.some((r) => r.conflict)) return undefined
  const names = new Set([...Object.keys(mine.vars), ...Object.keys(theirs.vars)])
  const vars: Rule['vars'] = {}
  for (const name of names) {
    const [a, b, c] = [mine, base, theirs].map((r) => JSON.stringify(r.vars[name]))
    if (a !== b && b !== c && a !== c) return undefined
    const kept = (a === b ? theirs : mine).vars[name]
    if (kept) vars[name] = kept
  }
  const end = theirs.script.endsWith('\n') ? '\n' : ''
  return { script: regions.flatMap((r) => r.ok ?? []).join('\n') + end, vars }
}
