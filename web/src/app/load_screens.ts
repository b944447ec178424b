/* Loads the bundle of lazy_screens.ts. The store is undefined until it has arrived. */

import { showMessage } from '../components/toast'
import { createStore } from '../lib/store'

export const lazyScreens = createStore<typeof import('./lazy_screens') | undefined>(undefined)

/* The app calls this at startup instead of on demand, because the server may be down by the time the user opens another screen. */
export const loadLazyScreens = (): Promise<void> =>
  import('./lazy_screens').then(lazyScreens.set, () =>
    showMessage('Parts of this page could not be loaded. Reload it when the server answers.')
  )
