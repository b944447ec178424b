/* Short names for the server's responses. scripts/console-types generates their types from docs/openapi.yaml. */
import type { Responses, Schemas } from '../../generated/api'

export type { Responses, Schemas }
export type Item<List extends unknown[] | undefined> = NonNullable<List>[number]

export type AlertRow = Schemas['Alert']
export type Escalation = Item<AlertRow['escalation']>
export type Level = AlertRow['level']
export type State = AlertRow['state']
export type ByLevel = Schemas['ByLevel']
export type Told = Item<AlertRow['told']>
export type Fold = NonNullable<AlertRow['fold']>
export type AlertList = Responses['listAlerts'] & Missing
export type Receivers = Responses['explainNotifications']
export type Watching = Responses['listWatching']
export type Change = Schemas['AlertChange']
export type History = Responses['listAlertHistory']
export type Missing = Pick<History, 'missing'>

/* The row of an incident with several alerts. */
export const isMany = (e: AlertRow): boolean => e.count > 1

export type Incident = Schemas['Incident']
export type OneIncident = Responses['showIncident']
export type Moment = Item<OneIncident['timeline']>
export type Report = Responses['reportAlerts']

export type Silence = Schemas['Silence']
export type Matcher = Item<Silence['matchers']>
export type Window = Item<Silence['windows']>
export type SilenceList = Required<Responses['listSilences']> // with a limit
export type Preview = Schemas['SilencePreview']
/* Of those that are not over, the ones that end first. */
export const SILENCES = '/alerts/silences?limit=100'

export type Delivery = Schemas['Delivery']
export type Handler = Schemas['HandlerState']
export type Receiver = Item<Responses['listReceivers']['receivers']>
export type HandlerKind = Schemas['HandlerKind']
export type HandlerOption = Schemas['HandlerOption']

export type Task = Schemas['Task']
export type TaskRow = Schemas['TaskActivity']
export type TaskList = Responses['listActivity']
export type Node = Schemas['ExplainedNode']
export type Why = Schemas['Why']
export type Explanation = Responses['explainTask']

export type Figures = Schemas['Figures']
export type SchedulePreview = Responses['previewSchedule']
export type Member = Item<Responses['showFigures']['members']>
export type LogEntry = Item<Responses['showClusterLog']['entries']>
export type Me = Schemas['Me']

export type OnCallAnswer = Responses['showOnCall']
export type Schedule = Item<OnCallAnswer['schedules']>
export type Person = Item<OnCallAnswer['people']>
export type Shift = Item<Responses['listShifts']['shifts']>
