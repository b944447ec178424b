/* Gives the members of a cluster readable names, in place of their IDs and addresses. */

import type { Member } from '../api/types'

/* Returns the member's name, or else its host or ID. The name of a member that is down may be unknown. */
export const getMemberName = (member: Member): string => member.name ?? member['api-address']?.replace(/:\d+$/, '') ?? member.id

let knownMembers: Member[] = []

/* Stores the latest list of members for replaceMemberAddresses(). */
export function rememberMembers(members: Member[] | undefined): void {
  knownMembers = members ?? knownMembers
}

/* The server's own alerts name a member by its RPC address, without the default port. This puts the member's name in its place. */
export const replaceMemberAddresses = (text = ''): string =>
  text.replace(/\S+/g, (word) => {
    const member = knownMembers.find((member) => [word, `${word}:9091`].includes(member['rpc-address'] ?? ''))
    return member ? getMemberName(member) : word
  })

/* Leaves out the ID and the address with which the text of a member's problem begins, and the labels of alerts that it mentions. */
export const shortenProblem = (text: string): string => text.replace(/^member [\da-f-]{36} \(.*?\)/, 'It').replace(/\{\w+=".*?"\}/g, '')
