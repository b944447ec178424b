/* The hook with which buttons and forms change something on the server. */

import { useRef, useState } from 'preact/hooks'
import { noteActionEnded, noteActionStarted } from '../lib/double_press'
import { type ApiError, requireLoginOn401 } from './client'
import { refetch } from './use_response'
/* Returns [run, error]. run(action) runs the action and, if it succeeds, refetches all responses. `error` is that of the latest action. */
export function useAction(): [(action: () => Promise<unknown>) => Promise<void>, ApiError | undefined] {
  const [error, setError] = useState<ApiError>()
  const isRunning = useRef(false) // A second press is ignored while the action runs.
  const run = async (action: () => Promise<unknown>) => {
    if (isRunning.current) return
    isRunning.current = true
    noteActionStarted()
    setError(undefined)
    try {
      await action().catch(requireLoginOn401)
      refetch()
    } catch (error) {
      setError(error as ApiError)
    }
    noteActionEnded()
    isRunning.current = false
  }
  return [run, error]
}
