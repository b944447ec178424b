/* A value that components follow. */
import { useLayoutEffect, useReducer } from 'preact/hooks'

export interface Cell<T> {
  value: T
  set(value: T): void
  use(): T
}

export function useRedraw(): () => void {
  const [, redraw] = useReducer((n: number, _: undefined) => n + 1, 0)
  return () => redraw(undefined)
}

export function cell<T>(value: T): Cell<T> {
  const users = new Set<() => void>()
  const self: Cell<T> = {
    value,
    set(next) {
      if (next === self.value) return
      self.value = next
      for (const redraw of users) redraw()
    },
    use() {
      const redraw = useRedraw()
      // useEffect runs after the paint, and would miss a value that is set until then.
      useLayoutEffect(() => {
        users.add(redraw)
        return () => void users.delete(redraw)
      }, [])
      return self.value
    }
  }
  return self
}

/* Kept by the browser: "" is nothing. */
export function kept(key: string): string {
  try {
    return localStorage.getItem(key) ?? ''
  } catch {
    return '' // it is switched off
  }
}

export function keep(key: string, value: string): void {
  try {
    if (value) localStorage.setItem(key, value)
    else localStorage.removeItem(key)
  } catch {
    // disabled or full: the page works without it
  }
}
