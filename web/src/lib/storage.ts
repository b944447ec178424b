/* Reads and writes localStorage without throwing. Writing an empty value removes its key. */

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
