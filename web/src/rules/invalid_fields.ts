/* Counts the fields with invalid input. Such input has not reached the rule, so saving is disabled until the user corrects it. */
import { useLayoutEffect } from 'preact/hooks'
import { createStore } from '../lib/store'

export const invalidFieldCount = createStore(0)

export function useReportInvalid(isInvalid: boolean): void {
  useLayoutEffect(() => {
    if (!isInvalid) return undefined
    invalidFieldCount.set(invalidFieldCount.value + 1)
    return () => invalidFieldCount.set(invalidFieldCount.value - 1)
  }, [isInvalid])
}
