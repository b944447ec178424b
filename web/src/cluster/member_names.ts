/* Gives the members of a cluster readable names, in place of their IDs and addresses. */

import type { Member } from '../api/types'

let knownMembers: Member[] = []

/* The name of a member that is down may be unknown. */
const getHostName = (member: Member): string => member.name ?? member['api-address']?.replace(/:\d+$/, '') ?? member.id

/* Returns the member's name, or else its host or ID. Members with the same name get their ports too. */
export function getMemberName(member: Member): string {
  const isAmbiguous = knownMembers.some((other) => other.id !== member.id && getHostName(other) === getHostName(member))
  return getHostName(member) + ((isAmbiguous && /:\d+$/.exec(member['api-address'] ?? '')?.[0]) || '')
}

/* Stores the latest list of members, which their names depend on. */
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
