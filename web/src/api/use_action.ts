/* The hook with which buttons and forms change something on the server. */

import { useRef, useState } from 'preact/hooks'
import { recordAction } from '../lib/double_press'
import { type ApiError, requireLoginOn401 } from './client'
import { refetch } from './use_response'
/* Returns a function that runs an action and then refetches all responses, and the error of the latest action. */
export function useAction(): [(action: () => Promise<unknown>) => Promise<void>, ApiError | undefined] {
  const [error, setError] = useState<ApiError>()
  const isRunning = useRef(false) // A second press is ignored while the action runs.
  const run = async (action: () => Promise<unknown>) => {
    if (isRunning.current) return
    isRunning.current = true
    recordAction(true)
    setError(undefined)
    try {
      await action().catch(requireLoginOn401)
      refetch()
    } catch (error) {
      setError(error as ApiError)
    }
    recordAction()
    isRunning.current = false
  }
  return [run, error]
}
