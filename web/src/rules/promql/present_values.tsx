/* Shows what the expression of a rule returns now, and which of its series would alert. */

import { LevelIcon } from '../../components/level_icon'
import { formatNumber } from '../../lib/format'
import { type Condition, splitCondition } from './condition'
import { convertScript } from './entries'
import { queryStore, type Series, useStoreData } from './store'

const MAX_LISTED = 4

const getValue = ({ value }: Series): number => Number(value?.[1])

/* Returns the labels that distinguish a series from the others, and its instance. A single series has all its labels. */
function describeSeries({ metric }: Series, all: Series[]): string {
  const isDistinctive = ([name, value]: [string, string]) =>
    all.length === 1 ? name !== '__name__' : name === 'instance' || all.some((other) => other.metric[name] !== value)
  const labels = Object.entries(metric).filter(isDistinctive)
  return labels.map(([name, value]) => `${name}=${value}`).join(' ') || 'the only series'
}

export type RuleCondition = Condition & { store: string; expr: string }

/* Returns the condition of a saved rule, or undefined if no rule in PromQL generates the script. */
export async function readCondition(script: string): Promise<RuleCondition | undefined> {
  const { store = '', rule } = (await convertScript(script)) ?? {}
  return rule && { ...splitCondition(rule.expr), store, expr: rule.expr }
}

/* Shows the present values of a saved rule. Its whole expression returns nothing while all is well, and also if it has a misspelt name. */
export function SavedRuleValues({ condition: { store, query, operator, expr } }: { condition: RuleCondition }) {
  const load = async () => ({ operator, measured: await queryStore(store, query), alerting: await queryStore(store, expr) })
  const { value } = useStoreData(load, [store, expr, Math.floor(Date.now() / 30_000)])
  return value ? <PresentValues {...value} /> : null
}

export function PresentValues({ measured, alerting, operator }: { measured: Series[]; alerting: Series[]; operator: string }) {
  if (!measured.length)
    return (
      <p class="muted">
        {operator
          ? 'The expression returns nothing now, so the rule cannot alert. Check the names in it, and that the exporter is scraped.'
          : 'The expression returns nothing now, so nothing would alert.'}
      </p>
    )
  const alertingKeys = new Set(alerting.map(({ metric }) => JSON.stringify(metric)))
  const wouldAlert = ({ metric }: Series) => alertingKeys.has(JSON.stringify(metric))
  const direction = operator.startsWith('<') ? 1 : -1
  const worstFirst = measured.toSorted((a, b) => +wouldAlert(b) - +wouldAlert(a) || direction * (getValue(a) - getValue(b)) || 0)
  return (
    <div class="present-values">
      <p role="status">
        <b>Now:</b> {formatNumber(alerting.length)} of {formatNumber(measured.length)} series would alert.
      </p>
      <ul>
        {worstFirst.slice(0, MAX_LISTED).map((series) => (
          <li key={JSON.stringify(series.metric)}>
            <LevelIcon level={wouldAlert(series) ? 'CRITICAL' : 'OK'} size={13} />
            <span class="muted">{describeSeries(series, measured)}</span>
            <b>{Number.isFinite(getValue(series)) ? formatNumber(getValue(series)) : series.value?.[1]}</b>
          </li>
        ))}
      </ul>
    </div>
  )
}
