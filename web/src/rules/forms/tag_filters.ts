/* The filters of a form, and the condition of from().where() that stands for them. */

export interface Filter {
  tag: string
  op: '==' | '!='
  value: string
}

export const readFilters = (condition = ''): Filter[] =>
  [...condition.matchAll(/"([^"]*)" (==|!=) '([^']*)'/g)].map(([, tag = '', op, value = '']) => ({ tag, op: op as Filter['op'], value }))

/* A tag has one value, so several values that it should have are alternatives. */
export function writeFilters(all: Filter[]): string {
  const terms = new Map<string, string[]>()
  all.forEach(({ tag, op, value }, i) => {
    const key = op === '==' ? `=${tag}` : `${i}`
    terms.set(key, [...(terms.get(key) ?? []), `"${tag}" ${op} '${value}'`])
  })
  return [...terms.values()].map((any) => (any.length > 1 ? `(${any.join(' OR ')})` : any[0])).join(' AND ')
}

/* Backslashes are plain characters in a string, as in the paths of Windows, unless they stand before its closing quote. */
export const wrongWithValue = (text: string): string | undefined =>
  /['\n«»]|\\$/.test(text) ? 'Single quotes, and a backslash at the end, need the editor.' : undefined
