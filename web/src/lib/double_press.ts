/* People tap and press keys twice. The second time is not meant for what an action has put in the place of its button. */

const TWICE_MS = 1000
const NEAR = 30 // pixels

let last: [string, number, number] = ['', 0, 0] // key, or "" and the place of a tap
let cause = last // of the latest action
let acted = 0

export function noteAction(begins?: boolean): void {
  if (begins) cause = last
  acted = Date.now()
}

/* Whether this key, or a tap at this place, repeats the one that has just caused an action. */
export function isRepeated(key: string, x = 0, y = 0): boolean {
  last = [key, x, y]
  return key === cause[0] && Math.hypot(x - cause[1], y - cause[2]) < NEAR && Date.now() - acted < TWICE_MS
}

export function ignoreRepeatedTaps(): void {
  addEventListener(
    'click',
    (e) => {
      if (!isRepeated('', e.clientX, e.clientY)) return
      e.stopPropagation()
      e.preventDefault()
    },
    true
  )
  // Who has typed since the action sends a form anew: Enter counts as a tap at 0, 0.
  addEventListener('input', () => (acted = 0), true)
}
