/* The signed-in user and their permissions. Until the user is known, everything is allowed here, and the server decides. */

import { createStore } from '../lib/store'
import type { CurrentUser } from './types'

export const signedOut = createStore(false) // The server refuses the browser's login.
export const loginRequired = createStore(false) // While this is true, the login form is shown.
export const loginError = createStore('') // This is set if the page was requested with wrong credentials.
export const currentUser = createStore<CurrentUser | undefined>(undefined)

export const mayChange = (): boolean => currentUser.value?.['may-change'] !== false
export const mayRespond = (): boolean => currentUser.value?.['may-respond'] !== false
export const isAdmin = (): boolean => currentUser.value?.admin !== false
