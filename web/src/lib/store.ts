/* A minimal store for state that several components share. A component that calls `use()` renders again whenever the value changes. */
import { useLayoutEffect, useReducer } from 'preact/hooks'

export interface Store<T> {
  value: T
  set(value: T): void
  use(): T
}

export function useForceUpdate(): () => void {
  const [, forceUpdate] = useReducer((n: number, _: undefined) => n + 1, 0)
  return () => forceUpdate(undefined)
}

export function createStore<T>(value: T): Store<T> {
  const subscribers = new Set<() => void>()
  const store: Store<T> = {
    value,
    set(next) {
      if (next === store.value) return
      store.value = next
      for (const forceUpdate of subscribers) forceUpdate()
    },
    use() {
      const forceUpdate = useForceUpdate()
      // useEffect runs after the paint, and would miss a value that is set until then.
      useLayoutEffect(() => {
        subscribers.add(forceUpdate)
        return () => void subscribers.delete(forceUpdate)
      }, [])
      return store.value
    }
  }
  return store
}

/* Returns '' if the key is not stored. */
export function readStorage(key: string): string {
  try {
    return localStorage.getItem(key) ?? ''
  } catch {
    return '' // The user has disabled localStorage.
  }
}

export function writeStorage(key: string, value: string): void {
  try {
    if (value) localStorage.setItem(key, value)
    else localStorage.removeItem(key)
  } catch {
    // The storage is disabled or full. The page works without it.
  }
}
