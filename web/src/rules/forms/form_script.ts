/* Generates the script of a form, and recognizes the form of a saved script. Nothing in a script marks its form: it opens in a form if
 * that form generates exactly the same text. */

import { escapeRegex } from '../../lib/regex'
import { listGroupTags, parseDatabase, splitList } from './entries'
import { FORMS, type FormEntries, type RuleForm } from './forms'
import { SIDES } from './script_parts'
import { formatFilters, parseFilters } from './tag_filters'

/* Telegraf writes some measurements as several points with different fields, so a rule takes only those that have its fields. */
function buildWhere(form: RuleForm, entries: FormEntries): string {
  const fields = form.fields.filter((field) => field.kind === 'field')
  const terms = [...fields.map((field) => `isPresent("${entries[field.name]}")`), entries.filter].filter(Boolean)
  return terms.length ? `\n        .where(lambda: ${terms.join(' AND ')})` : ''
}

const VAR_DECLARATIONS = /^(var \w+ = )(-?[\d.]+(?:ms|[uµsmhdw])?)$/gm

/* `values` has the values of the script's vars, in their order. They default to those of the template. */
export function generateScript(form: RuleForm, entries: FormEntries, values: string[] = []): string {
  const idTagNames = splitList(entries.tags)
  const placeholders: FormEntries = {
    ...entries,
    ...parseDatabase(entries.database),
    where: buildWhere(form, entries),
    // «known» restricts a deadman to groups with tags. Before the first point, it has a group without tags, whose alert would never end.
    known: idTagNames[0] ? `, lambda: isPresent("${idTagNames[0]}")` : '',
    tags: listGroupTags(entries)
      .map((tag) => `'${tag}'`)
      .join(', '),
    id: idTagNames.map((t) => `{{ index .Tags "${t}" }}`).join(':') || (entries.measurement ?? ''),
    ...SIDES[entries.side === 'below' ? 'below' : 'above'],
    runbookNode: entries.runbook ? `    |default()\n        .field('runbook_url', '${entries.runbook}')\n` : ''
  }
  let i = 0
  return form.script
    .replace(VAR_DECLARATIONS, (_, before, initial) => before + (values[i++] ?? initial))
    .replace(/«(\w+)»/g, (_, name) => placeholders[name] ?? '')
}

/* Returns the entries from which the form generates this script, or undefined if there are none. */
function parseAsForm(form: RuleForm, script: string): FormEntries | undefined {
  const seenPlaceholders = new Set<string>()
  const values: string[] = []
  // The template becomes a regular expression with a group for each placeholder. «#» stands for the value of a var.
  const pattern = form.script
    .replace(VAR_DECLARATIONS, '$1«#»')
    .split(/(«[\w#]+»)/)
    .map((part) => {
      const name = /^«(.+)»$/.exec(part)?.[1]
      if (!name) return escapeRegex(part)
      if (name === '#') return '(-?[\\d.]+\\w*)'
      if (name === 'where') return '(?<where>\\n +\\.where[^\\n]*)?'
      if (name === 'runbookNode') return "(?: +\\|default\\(\\)\\n +\\.field\\('runbook_url', '(?<runbook>.*)'\\)\\n)?"
      if (seenPlaceholders.has(name)) return `\\k<${name}>`
      seenPlaceholders.add(name)
      return `(?<${name}>[^\\n]*?)`
    })
    .join('')
  const found = new RegExp(`^${pattern}$`).exec(script)
  if (!found) return undefined
  for (const match of script.matchAll(VAR_DECLARATIONS)) values.push(match[2] as string)
  const { db, rp, tags = '', id = '', where = '', ...rest } = found.groups ?? {}
  const idTags = [...id.matchAll(/\.Tags "([^"]*)"/g)].map(([, tag]) => tag)
  const routingTags = splitList(tags.replaceAll("'", '')).filter((tag) => !idTags.includes(tag))
  const entries: FormEntries = {
    ...rest,
    database: `${db}.${rp}`,
    tags: idTags.join(', '),
    routingTags: routingTags.join(', ')
  }
  entries.filter = formatFilters(parseFilters(where))
  if (form.fields.some((field) => field.choices?.every(([value]) => value !== entries[field.name]))) return undefined
  if (entries.to !== 'topic' && entries.to !== 'onCall') return undefined
  return generateScript(form, entries, values) === script ? entries : undefined
}

export function recognizeForm(script: string): { form: RuleForm; entries: FormEntries } | undefined {
  for (const form of FORMS) {
    const entries = parseAsForm(form, script)
    if (entries) return { form, entries }
  }
  return undefined
}

export const readVarValues = (script: string): string[] => [...script.matchAll(VAR_DECLARATIONS)].map((match) => match[2] as string)
