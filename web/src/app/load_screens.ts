/* The script with all that the first view does not need. */

import { say } from '../components/button'
import { cell } from '../lib/store'

export const more = cell<typeof import('./lazy_screens') | undefined>(undefined)

/* Loaded in advance: the member may be away when the user opens another screen. */
export const loadMore = (): Promise<void> =>
  import('./lazy_screens').then(more.set, () => say('Parts of this page could not be loaded. Reload it when the server answers.'))
