/* A field whose text is wrong has not changed the rule, so the rule is not what the user sees, and cannot be saved. */
import { useLayoutEffect } from 'preact/hooks'
import { cell } from '../lib/store'

export const wrongFields = cell(0)

export function useWrong(isWrong: boolean): void {
  useLayoutEffect(() => {
    if (!isWrong) return undefined
    wrongFields.set(wrongFields.value + 1)
    return () => wrongFields.set(wrongFields.value - 1)
  }, [isWrong])
}
