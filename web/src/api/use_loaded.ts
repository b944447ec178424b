/* The hook for a request that follows what the user types, and whose response is not cached. */

import { useEffect, useState } from 'preact/hooks'
import type { ApiError } from './client'

/* Calls `load` at once, and again `delayMs` after `inputs` have stopped changing. The previous value stays meanwhile, but not its error.
 * A response to earlier inputs is dropped. Without `load`, there is no value. */
export function useLoaded<T>(load: (() => Promise<T>) | undefined, inputs: unknown[], delayMs = 300): { value?: T; error?: ApiError } {
  const key = JSON.stringify(inputs)
  const [state, setState] = useState<{ key?: string; value?: T; error?: ApiError }>({})
  useEffect(() => {
    if (!load) return setState({})
    let isCurrent = true
    const update = () =>
      load().then(
        (value) => isCurrent && setState({ key, value }),
        (error) => isCurrent && setState({ key, error })
      )
    const timer = setTimeout(update, state.key ? delayMs : 0)
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [key, !load])
  return state.error && state.key !== key ? {} : state
}
