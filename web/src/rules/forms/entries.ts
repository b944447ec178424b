/* Parses and validates the entries of a rule's form, which are the texts in its fields. */

import type { FormEntries, FormField, RuleForm } from './forms'

export const splitList = (text = ''): string[] =>
  text
    .split(',')
    .map((t) => t.trim())
    .filter(Boolean)

/* Splits a text such as "telegraf.autogen" at its last dot, because the name of a database may have dots too. */
export function parseDatabase(text = ''): { db: string; rp: string } {
  const [, db = text, rp = ''] = /^(.*)\.(.*)$/s.exec(text) ?? []
  return { db, rp }
}

const validateText = (text: string): string | undefined =>
  /["'\\\n«»]|\{\{/.test(text) ? 'Quotes, backslashes and double braces need the editor.' : undefined

/* Returns an error message, or undefined if a form can put the name into its script. */
export const validateName = (text: string): string | undefined => (text.trim() ? validateText(text) : 'Fill in this field.')

export function validateEntry(field: FormField, text: string): string | undefined {
  if (field.kind === 'text' || field.kind === 'tags') return validateText(text)
  return validateName(text) ?? (field.kind === 'database' && !/^.+\..+$/.test(text) ? 'Write both: telegraf.autogen' : undefined)
}

export const getInitialEntries = (form: RuleForm): FormEntries =>
  Object.fromEntries(form.fields.map((field) => [field.name, field.initial]))

/* Returns the tags that identify an alert, followed by those that are kept only for routing. */
export function listGroupTags(entries: FormEntries): string[] {
  const idTags = splitList(entries.tags)
  return [...idTags, ...splitList(entries.routingTags).filter((tag) => !idTags.includes(tag))]
}
