/* Converts the draft of a schedule to the definition that the API takes. In a draft, edited fields hold the text of their input, and all
 * other fields hold their saved JSON value. */
import { joinTexts, type Options } from '../handlers/options'
import { getBrowserZone } from './time_zone'

export type ScheduleDraft = Options & { rotations?: Options[]; steps?: Options[] }

export const STEP_NAMES: Record<string, string> = { 'on-call': 'Who is on call', next: 'Who is next', everybody: 'Everybody' }

export const createFirstSchedule = (people: string[]): ScheduleDraft => ({
  id: 'ops',
  zone: getBrowserZone(),
  rotations: [{ people }]
})

export const splitNames = (value: unknown): string[] =>
  joinTexts(value)
    .split(/[\s,;]+/)
    .filter(Boolean)

/* Returns whether a step's `notify` names people, rather than a role such as "next" or another schedule. */
export const isListOfPeople = (notify: unknown): boolean =>
  Array.isArray(notify) || (typeof notify === 'string' && !Object.hasOwn(STEP_NAMES, notify))

const dropEmpty = (object: Options): Options =>
  Object.fromEntries(
    Object.entries(object)
      .map(([key, value]) => [key, typeof value === 'string' ? value.trim() : value])
      .filter(([, value]) => value !== '' && value !== undefined)
  )

/* An `every` that is not a number is sent as it is, so that the server reports the mistake. */
const serializeRotation = (rotation: Options): Options =>
  dropEmpty({ ...rotation, people: splitNames(rotation.people), every: Number(rotation.every) || rotation.every })
const serializeStep = (step: Options): Options =>
  dropEmpty({ ...step, notify: isListOfPeople(step.notify) ? splitNames(step.notify) : step.notify })

export const serializeSchedule = (draft: ScheduleDraft): Options =>
  dropEmpty({
    ...draft,
    rotations: draft.rotations?.length ? draft.rotations.map(serializeRotation) : undefined,
    steps: draft.steps?.map(serializeStep)
  })

export const listPeople = ({ rotations = [], steps = [] }: ScheduleDraft): string[] => [
  ...new Set(
    [...rotations.map((rotation) => rotation.people), ...steps.map((step) => step.notify).filter(isListOfPeople)].flatMap(splitNames)
  )
]
