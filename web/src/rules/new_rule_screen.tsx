/* The screen "New rule", on which the user chooses a form, a template or an empty script. */

import { useResponse } from '../api/use_response'
import { useTitle } from '../components/page_title'
import { Section } from '../components/section'
import { route } from '../lib/router'
import { wideScreenQuery } from '../lib/viewport'
import { EditRuleScreen } from './edit_rule_screen'
import { FORMS } from './forms/forms'

/* A sketch of the data that each form alerts on: the paths of its normal part, and of the part that alerts. */
const SKETCHES: Record<string, [string, string]> = {
  limit: ['M0 32l15-5 15 6 15-8 15 4 15-13', 'M75 16l12-11 13 5 20-6'],
  for_a_time: ['M0 32l15-3 8-20 8 21 19-3 10-18 25-2', 'M85 7l15 3 20-4'],
  mean: ['M0 33C35 34 55 27 78 16', 'M78 16q22-10 42-11'],
  rate: ['M0 36l30-2 25-1 30-3', 'M85 30l14-25 21-2'],
  silent: ['M0 28l12-6 12 8 12-7 12 5 14-4', 'M74 24h4m10 0h4m10 0h4m10 0h4'],
  share: ['M0 4h120M0 35l25-2 25 2 28-19', 'M78 16l14-5 28 1'],
  change: ['M0 30h70', 'M70 30V8h50'],
  week_ago: ['M0 14Q15-2 30 10T60 8t22 8', 'M82 16q14 20 38 18'],
  count: ['M5 37v-6m15 6V26m15 11v-5m15 5V24m15 13V20', 'M80 37V10m15 27V4m15 33V7'],
  full_soon: ['M0 37l20-3 20-5 20-2 15-4', 'M75 23l45-9']
}

const Sketch = ({ form }: { form: string }) => (
  <svg class="sketch" viewBox="-2 0 124 40" aria-hidden="true">
    <path class="grid-line limit" d="M0 16h120" />
    <path class="value-line" d={SKETCHES[form]?.[0]} />
    <path class="value-line is-CRITICAL" d={SKETCHES[form]?.[1]} />
  </svg>
)

function TemplateList() {
  const list = useResponse<{ templates: { id: string }[] }>('/templates?fields=type').value?.templates
  if (!list?.length) return null
  return (
    <Section title="Templates" count={list.length}>
      <ul class="form-cards">
        {list.map(({ id }) => (
          <li key={id}>
            <a href={`/new?${new URLSearchParams({ template: id })}`}>
              <b>{id}</b>
            </a>
          </li>
        ))}
      </ul>
    </Section>
  )
}

export function NewRuleScreen() {
  const { query } = route.use()
  const form = query.get('form') ?? ''
  const template = query.get('template') ?? ''
  useTitle('New rule')
  if (form || template) return <EditRuleScreen key={form + template} id="" form={form} template={template} />
  return (
    <main>
      <div class="screen-header">
        <h1>What should raise an alert?</h1>
        {wideScreenQuery.matches && (
          <a class="button" href="/new?form=script">
            Write a script
          </a>
        )}
      </div>
      <ul class="form-cards">
        {FORMS.map((form) => (
          <li key={form.id}>
            <a href={`/new?form=${form.id}`}>
              <Sketch form={form.id} />
              <b>{form.title}</b>
              <span class="muted">{form.example}</span>
            </a>
          </li>
        ))}
      </ul>
      <TemplateList />
    </main>
  )
}
