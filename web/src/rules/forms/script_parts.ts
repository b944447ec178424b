/* The parts that the script templates of the forms share. In a template, «name» stands for the form's entry of that name, or for a text
 * that generateScript() derives from the entries. Like the recipes in the manual, the scripts use the server's default message. */

export const FROM_NODE = `stream
    |from()
        .measurement('«measurement»')«where»
        .groupBy(«tags»)
`
export const DBRP_STATEMENT = `dbrp "«db»"."«rp»"

`
export const NOTIFY_PROPERTIES = `        .id('{{ .TaskName }}:«id»')
        .stateChangesOnly()
        .«to»('«topic»')
`

/* The operators for a rule that alerts above or below its limit. `sign` tests for a value that alerts, and `goodSign` for a healthy one.
 * `inwards` applies the recovery margin, by moving the limit towards the healthy values. */
export const SIDES = {
  above: { sign: '>', goodSign: '<=', inwards: '-' },
  below: { sign: '<', goodSign: '>=', inwards: '+' }
}
/* These placeholders are for forms in which the user chooses the side. generateScript() fills them in from SIDES. */
export const CHOSEN_SIDE = { sign: '«sign»', goodSign: '«goodSign»', inwards: '«inwards»' }

export const buildRecoveryVars = (marginPercent: number): string => `// Recovers when it is within the limit by (percent)
var margin = ${marginPercent}.0

// Or after it is within the limit for
var calm = 15m

`

interface LimitOptions {
  field: string
  side: typeof CHOSEN_SIDE
  levels?: string[] // Each is the name of a property of the alert node, and of the var with its limit.
  condition?: string // This replaces the comparison that raises the alert.
  hasMargin?: boolean // A value that comes in bursts has no margin, and recovers only after the calm time.
}

/* Returns the nodes that compare a field with its limits. A value near a limit must not flap, so a level ends only when the value is
 * better by a margin. The margin is relative, so that it follows the limit. Some values can never reach it, such as an availability
 * with a limit of 99 %, so a level also ends after a calm time. */
export function buildLimitAlertNodes({ field, side, levels = ['crit'], condition, hasMargin = true }: LimitOptions): string {
  const timers = levels.map(
    (level) => `    |stateDuration(lambda: "${field}" ${side.goodSign} ${level})
        .as('${level}_calm')
        .unit(1s)
`
  )
  const conditions = levels.map((level) => {
    const isWellWithin = `"${field}" ${side.goodSign} float(${level}) ${side.inwards} abs(float(${level})) * margin / 100.0`
    const isCalm = `"${level}_calm" >= int(calm / 1s)`
    return `        .${level}(lambda: ${condition ?? `"${field}" ${side.sign} ${level}`})
        .${level}Reset(lambda: ${hasMargin ? `${isWellWithin} OR ${isCalm}` : isCalm})
`
  })
  return `${timers.join('')}    |alert()\n${conditions.join('')}${NOTIFY_PROPERTIES}`
}
