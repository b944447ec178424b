/* The icon of an alert level. Each level has its own shape, so that the meaning does not depend on colour alone. */

import type { Level } from '../api/types'
import { formatLevelLowercase } from '../lib/format'

export function LevelIcon({ level, size = 14, decorative }: { level: Level; size?: number; decorative?: boolean }) {
  return (
    <svg
      class="level-icon"
      width={`${size / 16}rem`}
      height={`${size / 16}rem`}
      viewBox="0 0 16 16"
      {...(decorative ? { 'aria-hidden': true } : { role: 'img', 'aria-label': formatLevelLowercase(level) })}
    >
      {level === 'CRITICAL' ? (
        <>
          <rect class="fill-CRITICAL" x="1" y="1" width="14" height="14" rx="1.5" />
          <path class="exclamation-mark" d="M8 4v5M8 11v1.6" />
        </>
      ) : level === 'WARNING' ? (
        <path class="fill-WARNING" d="M8 1.6 15 14.4H1z" />
      ) : level === 'INFO' ? (
        <circle class="fill-INFO" cx="8" cy="8" r="5.2" />
      ) : (
        <circle class="fill-OK" cx="8" cy="8" r="5" />
      )}
    </svg>
  )
}
