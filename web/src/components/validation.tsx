/* Has the server validate a definition while the user edits it, and shows the warnings. A proposal is a set of unsaved definitions. */

import type { ComponentChildren } from 'preact'
import { request } from '../api/client'
import type { Item, Responses } from '../api/types'
import { useLoaded } from '../api/use_loaded'
import { capitalize } from '../lib/format'
import { findingToError } from './field_errors'
import { LevelIcon } from './level_icon'

/* An error prevents saving. A warning is a mistake that the server accepts, and a hint is a suspicion that comes from the data. */
export type Finding = Omit<Item<Responses['checkDefinitions']['findings']>, 'severity' | 'check'> & { severity: string; check: string }

async function validateDefinitions(proposal: object): Promise<Finding[]> {
  const { findings, hints = [] } = await request<Responses['checkDefinitions']>('POST', '/definitions/check', proposal)
  return [...findings, ...hints]
}

/* Throws if the server would refuse the proposal. Unlike the refusal itself, the error names the invalid field. Returns the warnings. */
export async function assertValid(proposal: object): Promise<Finding[]> {
  const findings = await validateDefinitions(proposal)
  const error = findings.find((finding) => finding.severity === 'error')
  if (error) throw findingToError(error)
  return findings
}

/* Returns the warnings and hints about a proposal. Pass the saved definitions that affect the result as `dependencies`, so that a change
 * to them repeats the validation. */
export function useWarnings(proposal: object | undefined, dependencies?: unknown): Finding[] {
  const { value = [] } = useLoaded(proposal && (() => validateDefinitions(proposal)), [proposal, dependencies])
  return value.filter((finding) => finding.severity !== 'error')
}

export const Warning = ({ children }: { children: ComponentChildren }) => (
  <div class="banner" role="status">
    <LevelIcon level="WARNING" decorative />
    {children}
  </div>
)

export const Warnings = ({ findings }: { findings: Finding[] }) => (
  <>
    {findings.map(({ message, line, check }) => (
      <Warning key={`${line} ${message}`}>
        <span>{(check === 'no-series' ? message : capitalize(message)).replace(/(?<![.?])$/, '.')}</span>
      </Warning>
    ))}
  </>
)

/* Returns the warnings about definitions that were just saved as sentences, or ''. */
export async function describeWarnings(saved: object): Promise<string> {
  const findings = await validateDefinitions(saved).catch(() => [])
  return findings
    .filter((finding) => finding.severity === 'warning')
    .map((finding) => ` Warning: ${finding.message}.`)
    .join('')
}
