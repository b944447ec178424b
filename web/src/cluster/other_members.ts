/* The other members to which the user can switch when this server does not respond. */

import { addUnansweredToUrl } from '../api/unanswered'
import { getUrlOnMember } from '../lib/router'
import { readStorage } from '../lib/storage'

/* Returns the members that responded when this server last listed them. The connection banner stores them. */
export const readOtherMembers = (): { name: string; address: string }[] => JSON.parse(readStorage('members') || '[]')

export const switchToMember = (address: string): void => location.assign(addUnansweredToUrl(getUrlOnMember(address)))
