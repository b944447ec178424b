/* The definition of a schedule while a form changes it. A key holds its stored value until the user types a text for it. */
import { joinTexts, type Options } from '../handlers/options'

export type Draft = Options & { rotations?: Options[]; steps?: Options[] }

export const STEP_NAMES: Record<string, string> = { 'on-call': 'Who is on call', next: 'Who is next', everybody: 'Everybody' }

const splitNames = (value: unknown): string[] =>
  joinTexts(value)
    .split(/[\s,;]+/)
    .filter(Boolean)

export const namesPeople = (notify: unknown): boolean =>
  Array.isArray(notify) || (typeof notify === 'string' && !Object.hasOwn(STEP_NAMES, notify))

const dropEmpty = (o: Options): Options =>
  Object.fromEntries(
    Object.entries(o)
      .map(([key, value]) => [key, typeof value === 'string' ? value.trim() : value])
      .filter(([, value]) => value !== '' && value !== undefined)
  )

/* A text that is no number stays, so that the server names the mistake. */
const writeRotation = (r: Options): Options => dropEmpty({ ...r, people: splitNames(r.people), every: Number(r.every) || r.every })
const writeStep = (s: Options): Options => dropEmpty({ ...s, notify: namesPeople(s.notify) ? splitNames(s.notify) : s.notify })

export const writeSchedule = (d: Draft): Options =>
  dropEmpty({ ...d, rotations: d.rotations?.length ? d.rotations.map(writeRotation) : undefined, steps: d.steps?.map(writeStep) })

export const listPeople = ({ rotations = [], steps = [] }: Draft): string[] => [
  ...new Set([...rotations.map((r) => r.people), ...steps.map((s) => s.notify).filter(namesPeople)].flatMap(splitNames))
]
