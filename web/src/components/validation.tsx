/* What the server's validation finds in a definition while it is written. */
import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { call } from '../api/client'
import type { Responses } from '../api/types'
import { capitalize } from '../lib/format'
import { Mark } from './button'

const PAUSE = 300

export type Finding = Responses['checkDefinitions']['findings'][number]

export const validate = async (proposal: object): Promise<Finding[]> =>
  (await call<Responses['checkDefinitions']>('POST', '/definitions/check', proposal)).findings

/* The server is asked again when `stored` changes, which stands for its other definitions. */
export function useWarnings(proposal: object | undefined, stored?: unknown): Finding[] {
  const [found, setFound] = useState<Finding[]>([])
  useEffect(() => {
    if (!proposal) return
    let latest = true
    const ask = () =>
      validate(proposal).then(
        (all) => latest && setFound(all.filter((f) => f.severity === 'warning')),
        () => {} // the bar says that the server does not answer
      )
    const timer = setTimeout(ask, PAUSE)
    return () => {
      latest = false
      clearTimeout(timer)
    }
  }, [JSON.stringify([proposal, stored])])
  return found
}

export const Warning = ({ children }: { children: ComponentChildren }) => (
  <div class="say" role="status">
    <Mark level="WARNING" plain />
    {children}
  </div>
)

export const Warnings = ({ of }: { of: Finding[] }) => (
  <>
    {of.map(({ message, line }) => (
      <Warning key={`${line} ${message}`}>
        <span>{capitalize(message)}.</span>
      </Warning>
    ))}
  </>
)

/* Returns the warnings about definitions that were just saved as sentences, or ''. */
export async function describeWarnings(saved: object): Promise<string> {
  const findings = await validate(saved).catch(() => [])
  return findings
    .filter((f) => f.severity === 'warning')
    .map((f) => ` Warning: ${f.message}.`)
    .join('')
}
