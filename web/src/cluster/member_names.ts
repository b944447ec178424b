/* Gives the members of a cluster readable names, in place of their IDs and addresses. */

import type { Member } from '../api/types'

/* Falls back to the address, which may be all that is known of a member that is down. */
export const getMemberName = (member: Member): string => member.name ?? member['api-address']?.replace(/:\d+$/, '') ?? member.id

let knownMembers: Member[] = []

/* Keeps the latest list for replaceMemberAddresses(), and returns its argument. */
export function rememberMembers(members: Member[] | undefined): Member[] | undefined {
  knownMembers = members ?? knownMembers
  return members
}

/* The server's own alerts name a member by its RPC address, without the default port. This puts the member's name in its place. */
export const replaceMemberAddresses = (text = ''): string =>
  text.replace(/\S+/g, (word) => {
    const member = knownMembers.find((member) => [word, `${word}:9091`].includes(member['rpc-address'] ?? ''))
    return member ? getMemberName(member) : word
  })

/* Leaves out the ID and the address with which the text of a member's problem begins, and the labels of alerts that it mentions. */
export const shortenProblem = (text: string): string =>
  text.replace(/^member [\da-f-]{36} \(.*?\)( is failed)?/, (_, down) => (down ? 'Down' : 'It')).replace(/\{\w+=".*?"\}/g, '')
