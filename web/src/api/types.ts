/* Short names for the server's responses. scripts/console-types generates their types from docs/openapi.yaml. */
import type { Responses, Schemas } from '../../generated/api'

export type { Responses, Schemas }
export type Item<List extends unknown[] | undefined> = NonNullable<List>[number]

export type AlertRow = Schemas['Alert']
export type Escalation = Item<AlertRow['escalation']>
export type Level = AlertRow['level']
/* The API calls an unacknowledged alert 'free', and an acknowledged one 'taken'. It lists an alert's notifications under `told`. */
export type AlertState = AlertRow['state']

export type AlertList = Responses['listAlerts'] & MissingMembers
export type NotificationExplanation = Responses['explainNotifications']
export type WatchingTasks = Responses['listWatching']
export type AlertChange = Schemas['AlertChange']
export type AlertHistory = Responses['listAlertHistory']
export type MissingMembers = Pick<AlertHistory, 'missing'>

/* Returns whether a row stands for an incident with several alerts. */
export const isIncidentRow = (alert: AlertRow): boolean => alert.count > 1

export type Incident = Schemas['Incident']
export type IncidentDetails = Responses['showIncident']
export type IncidentEvent = Item<IncidentDetails['timeline']>
export type IncidentReport = Responses['reportAlerts']

export type Heartbeat = Schemas['Heartbeat']

export type Silence = Schemas['Silence']
export type Matcher = Item<Silence['matchers']>

/* The totals are always present, because the console sets a limit. */
export type SilenceList = Required<Responses['listSilences']>
export type SilencePreview = Schemas['SilencePreview']
/* This request lists the 100 current or future silences that end first. */
export const SILENCES_PATH = '/alerts/silences?limit=100'

export type Delivery = Schemas['Delivery']
export type Handler = Schemas['HandlerState']
export type Receiver = Item<Responses['listReceivers']['receivers']>
export type HandlerKind = Schemas['HandlerKind']
export type HandlerOption = Schemas['HandlerOption']

export type Task = Schemas['Task']
export type TaskRow = Schemas['TaskActivity']
export type TaskList = Responses['listActivity']
export type PipelineNode = Schemas['ExplainedNode']
/* How an alert node has evaluated one series: its values over time, and its conditions at one moment. */
export type Evaluation = Schemas['Why']
export type Explanation = Responses['explainTask']

export type MemberStats = Schemas['Figures']
export type SchedulePreview = Responses['previewSchedule']
/* `asked` marks the member that serves this page, and `answers` those that it reaches. */
export type Member = Item<Responses['showFigures']['members']>
export type LogEntry = Item<Responses['showClusterLog']['entries']>
export type CurrentUser = Schemas['Me']

export type OnCallOverview = Responses['showOnCall']
export type Schedule = Item<OnCallOverview['schedules']>
export type Person = Item<OnCallOverview['people']>
export type Shift = Item<Responses['listShifts']['shifts']>
