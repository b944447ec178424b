/* Compares two versions of a rule line by line, and merges concurrent changes. */
import { diff3Merge, diffIndices } from 'node-diff3'
import { pluralize } from '../../lib/format'
import type { Rule } from '../values/rule_values'

const splitLines = (text: string): string[] => text.replace(/\n$/, '').split('\n')

/* Returns the lines of the script, followed by a line for each var. */
const ruleToLines = ({ script, vars }: Rule): string[] => [
  ...splitLines(script),
  ...Object.entries(vars).map(([name, variable]) => `vars: ${name} = ${JSON.stringify(variable.value)}`)
]

export const isSameRule = (a: Rule, b: Rule): boolean => a.script === b.script && JSON.stringify(a.vars) === JSON.stringify(b.vars)

/* In a hunk of node-diff3, `buffer1` and `buffer2` are the [start, length] of the changed lines in the old and the new text. */
export const countChangedLines = (a: Rule, b: Rule): number =>
  diffIndices(ruleToLines(a), ruleToLines(b)).reduce((sum, hunk) => sum + Math.max(hunk.buffer1[1], hunk.buffer2[1]), 0)

interface DiffLine {
  sign: '' | '−' | '+'
  lineNumber: number
  text: string
}

const CONTEXT_LINES = 2

/* Returns the changed lines with their context. A number stands for that many unchanged lines that are left out. */
function buildDiff(before: string[], after: string[]): (DiffLine | number)[] {
  const diff: (DiffLine | number)[] = []
  const addUnchanged = (from: number, to: number, { isAtStart, isAtEnd }: { isAtStart: boolean; isAtEnd: boolean }) => {
    const head = isAtStart ? 0 : CONTEXT_LINES
    const tail = isAtEnd ? 0 : CONTEXT_LINES
    const hiddenCount = to - from - head - tail
    for (let i = from; i < to; i++) {
      if (hiddenCount > 1 && i === from + head) {
        diff.push(hiddenCount)
        i += hiddenCount
        if (i >= to) break
      }
      diff.push({ sign: '', lineNumber: i + 1, text: after[i] as string })
    }
  }
  let position = 0
  for (const { buffer1, buffer2 } of diffIndices(before, after)) {
    addUnchanged(position, buffer2[0], { isAtStart: !position, isAtEnd: false })
    for (let i = 0; i < buffer1[1]; i++) diff.push({ sign: '−', lineNumber: buffer1[0] + i + 1, text: before[buffer1[0] + i] as string })
    for (let i = 0; i < buffer2[1]; i++) diff.push({ sign: '+', lineNumber: buffer2[0] + i + 1, text: after[buffer2[0] + i] as string })
    position = buffer2[0] + buffer2[1]
  }
  addUnchanged(position, after.length, { isAtStart: !position, isAtEnd: true })
  return diff
}

const SIGN_LABELS = { '': '', '−': 'removed: ', '+': 'added: ' }

export function RuleDiff({ from, to }: { from: Rule; to: Rule }) {
  return (
    <ol class="diff mono">
      {buildDiff(ruleToLines(from), ruleToLines(to)).map((line, i) =>
        typeof line === 'number' ? (
          <li key={i} class="muted unchanged">
            {pluralize(line, 'line')} without a change
          </li>
        ) : (
          <li key={i} class={line.sign === '+' ? 'added' : line.sign ? 'removed' : ''}>
            <i aria-hidden="true">{line.lineNumber}</i>
            <b aria-hidden="true">{line.sign}</b>
            <span class="visually-hidden">{SIGN_LABELS[line.sign]}</span>
            <span>{line.text || ' '}</span>
          </li>
        )
      )}
    </ol>
  )
}

/* Does a three-way merge. Returns undefined if both sides have changed the same line or var. */
export function mergeRules(mine: Rule, base: Rule, theirs: Rule): Rule | undefined {
  const regions = diff3Merge(splitLines(mine.script), splitLines(base.script), splitLines(theirs.script))
  if (regions.some((r) => r.conflict)) return undefined
  const names = new Set([...Object.keys(mine.vars), ...Object.keys(theirs.vars)])
  const vars: Rule['vars'] = {}
  for (const name of names) {
    const [myValue, baseValue, theirValue] = [mine, base, theirs].map((rule) => JSON.stringify(rule.vars[name]))
    if (myValue !== baseValue && baseValue !== theirValue && myValue !== theirValue) return undefined
    const kept = (myValue === baseValue ? theirs : mine).vars[name]
    if (kept) vars[name] = kept
  }
  const end = theirs.script.endsWith('\n') ? '\n' : ''
  return { script: regions.flatMap((r) => r.ok ?? []).join('\n') + end, vars }
}
