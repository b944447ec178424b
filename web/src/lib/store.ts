/* A minimal store for state that several components share. A component that calls `use()` renders again whenever the value changes. */
import { useLayoutEffect, useReducer } from 'preact/hooks'

export interface Store<T> {
  value: T
  set(value: T): void
  /* Returns a function that ends the subscription. */
  subscribe(listener: () => void): () => void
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
      for (const listener of subscribers) listener()
    },
    subscribe(listener) {
      subscribers.add(listener)
      return () => void subscribers.delete(listener)
    },
    use() {
      const forceUpdate = useForceUpdate()
      // useEffect runs after the paint, and would miss a value that is set until then.
      useLayoutEffect(() => store.subscribe(forceUpdate), [])
      return store.value
    }
  }
  return store
}
