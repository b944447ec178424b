/* The hook with which buttons and forms change something on the server. */

import { useRef, useState } from 'preact/hooks'
import { showMessage } from '../components/toast'
import { noteActionEnded, noteActionStarted } from '../lib/double_press'
import { ApiError, requireLoginOn401 } from './client'
import { refetch } from './use_response'

export type RunAction = (action: () => Promise<unknown>) => Promise<void>

/* Returns [run, error]. run(action) runs the action and refetches all responses. `error` is that of the latest action. */
export function useAction(): [RunAction, ApiError | undefined] {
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
    } catch (caught) {
      const { status = 400, message, isOutcomeUnknown } = caught as ApiError
      if (error?.isOutcomeUnknown && !isOutcomeUnknown) {
        // The unanswered attempt may be the cause. A message says so too, because the button and its banner may then disappear.
        const text = `The repetition has failed: ${message.replace(/\.$/, '')}.`
        setError(new ApiError(status, text, true))
        showMessage(`The outcome is unknown. ${text} The first attempt may have taken effect.`)
      } else setError(caught as ApiError)
      if (status >= 400 && status <= 500) refetch() // The screen then shows what has changed meanwhile.
    }
    noteActionEnded()
    isRunning.current = false
  }
  return [run, error]
}
