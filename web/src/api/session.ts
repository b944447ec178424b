/* The signed-in user and their permissions. The permission checks return true until the user is loaded; the server enforces them anyway. */

import { createStore } from '../lib/store'
import type { CurrentUser } from './types'

export const signedOut = createStore(false) // The server refuses the browser's login.
export const loginRequired = createStore(false) // While this is true, the login form is shown.
export const loginError = createStore('') // This is set if the page was requested with wrong credentials.
export const currentUser = createStore<CurrentUser | undefined>(undefined)

/* Returns whether the user may change definitions, such as tasks and handlers. */
export const mayChange = (): boolean => currentUser.value?.['may-change'] !== false
/* Returns whether the user may respond to alerts, for example by acknowledging or silencing them. */
export const mayRespond = (): boolean => currentUser.value?.['may-respond'] !== false
export const isAdmin = (): boolean => currentUser.value?.admin !== false
