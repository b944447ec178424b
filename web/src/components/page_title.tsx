/* Sets the title of the page, and announces it to screen readers, which do not notice client-side navigation. */

import { useEffect } from 'preact/hooks'
import { createStore } from '../lib/store'

/* Screen readers read this text aloud when it changes. */
export const announcement = createStore('')

export const useTitle = (text: string): void => {
  useEffect(() => {
    const previousTitle = document.title // It is restored when the login form closes.
    document.title = `${text} · Kapacitor`
    announcement.set(text)
    return () => {
      if (document.title === `${text} · Kapacitor`) document.title = previousTitle
    }
  }, [text])
}

export const ScreenReaderStatus = () => (
  <p class="visually-hidden" role="status">
    {announcement.use()}
  </p>
)
