import type { Member } from '../api/types'

/* Of one that is away only the address may be known. */
export const nameOf = (m: Member): string => m.name ?? m['api-address']?.replace(/:\d+$/, '') ?? m.id

let latest: Member[] = []

export function rememberMembers(members: Member[] | undefined): Member[] | undefined {
  latest = members ?? latest
  return members
}

/* The server's own alerts name a member by its RPC address, without the default port. This puts the member's name in its place. */
export const nameMembers = (text = ''): string =>
  text.replace(/\S+/g, (word) => {
    const member = latest.find((m) => [word, `${word}:9091`].includes(m['rpc-address'] ?? ''))
    return member ? nameOf(member) : word
  })

/* Leaves out the ID and the address with which the text of a member's problem begins, and the labels of alerts that it mentions. */
export const shortenProblem = (text: string): string =>
  text.replace(/^member [\da-f-]{36} \(.*?\)( is failed)?/, (_, down) => (down ? 'Down' : 'It')).replace(/\{\w+=".*?"\}/g, '')

/* "a, b and 9 more" */
export const some = (names: string[]): string => list(names.length > 4 ? [...names.slice(0, 2), `${names.length - 2} more`] : names)

/* "a, b and c" */
export const list = (names: string[]): string =>
  names.length < 2 ? names.join() : `${names.slice(0, -1).join(', ')} and ${names[names.length - 1]}`
