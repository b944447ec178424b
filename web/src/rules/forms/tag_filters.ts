/* Converts between the tag filters of a form and the condition of from().where() in its script. */

export interface TagFilter {
  tag: string
  op: '==' | '!='
  value: string
}

export const parseFilters = (condition = ''): TagFilter[] =>
  [...condition.matchAll(/"([^"]*)" (==|!=) '([^']*)'/g)].map(([, tag = '', op, value = '']) => ({ tag, op: op as TagFilter['op'], value }))

/* Joins the filters with AND. Several "==" filters for one tag are joined with OR, because a tag has only one value. */
export function formatFilters(filters: TagFilter[]): string {
  const terms = new Map<string, string[]>()
  filters.forEach(({ tag, op, value }, i) => {
    const key = op === '==' ? `=${tag}` : `${i}`
    terms.set(key, [...(terms.get(key) ?? []), `"${tag}" ${op} '${value}'`])
  })
  return [...terms.values()]
    .map((alternatives) => (alternatives.length > 1 ? `(${alternatives.join(' OR ')})` : alternatives[0]))
    .join(' AND ')
}

/* Returns an error message, or undefined if the value is valid. TICKscript takes a backslash literally, except before the closing quote. */
export const validateTagValue = (text: string): string | undefined =>
  /['\n«»]|\\$/.test(text) ? 'Single quotes, and a backslash at the end, need the editor.' : undefined
