/* A hook that returns a value only after it has stopped changing for 300 ms. Values are compared as JSON. */

import { useEffect, useState } from 'preact/hooks'

export function useDebounced<T>(value: T): T {
  const [debounced, setDebounced] = useState(value)
  useEffect(() => {
    const timer = setTimeout(() => setDebounced(value), 300)
    return () => clearTimeout(timer)
  }, [JSON.stringify(value)])
  return debounced
}
