/* What the server's calls answer; docs/openapi.yaml describes them. */
export type Level = 'OK' | 'INFO' | 'WARNING' | 'CRITICAL'
export type ByLevel = Record<Exclude<Level, 'OK'>, number>
export type State = 'free' | 'taken' | 'ended' | 'silenced'
type Texts = Record<string, string>

export interface Told {
  handler: string
  kind: string
  result: 'sent' | 'waiting' | 'retrying' | 'given-up'
  time?: string
  error?: string
}

export interface Fold {
  key: string
  tag: string
  value: string
  of: string
  values: number
  last?: string // when the last of them began
  shared?: { tag: string; value: string; count: number }[]
}

export interface AlertRow {
  topic: string
  id: string
  task?: string
  node?: string
  state: State
  level: Level
  was?: Level
  message: string
  details?: string
  tags?: Texts
  fields?: Record<string, unknown>
  'open-since'?: string
  'level-since'?: string
  ended?: string
  told?: Told[]
  by?: { name: string; since: string; note?: string; silence?: string }
  'silenced-by'?: string[]
  count: number
  fold?: Fold
  incident?: { id: string; name: string; begun: string; alerts: number; times: number } // of a list with one row for each
}

/* The row of an incident with several alerts. */
export const isMany = (e: AlertRow): boolean => e.count > 1

/* Alerts that belong together. */
export interface Incident {
  id: string
  name: string
  level: Level
  state: State
  begun: string
  ended?: string
  alerts: number
  open: number
  times: number // how often the alert that came back most often began
  by: { name: string; since: string; note?: string }[]
  messages?: number // to people; these three of a report, or of one incident
  pages?: number
  failed?: number
}

export interface Moment {
  time: string
  what: 'began' | 'ended' | 'taken'
  level?: Level
  count?: number
  alerts?: string[] // the first ones
  by?: string
  note?: string
}

export interface OneIncident extends Incident, Missing {
  reason?: string
  timeline: Moment[]
  curve: { from: string; to: string; counts: number[] } // open alerts, at times that are as far apart
  sent: { topic: string; handler: string; first: string; last: string; messages: number; alerts: number; failed: number }[]
}

export interface Report extends Missing {
  from: string
  to: string
  open: Incident[]
  ended: Incident[]
  messages?: number
  pages?: number
  failed?: number
  'silences-ending': number
}

/* For each handler of an alert: when it was sent the present state, or why not. */
export interface Receivers {
  receivers: { topic: string; handler: string; kind: string; result: string; time?: string; reason?: string }[]
}

export interface Missing {
  missing?: { member: string; error: string }[]
}

export interface AlertList extends Missing {
  time: string
  counts: Record<State, ByLevel>
  total: number
  open?: { from: string; counts: number[] } // at times that are as far apart, until now; of a folded row
  events: AlertRow[]
}

/* Tasks that watch what fits, alerting or not. */
export interface Watching {
  total: number
  tasks: { id: string; series: number; open: ByLevel }[]
}

export interface Change {
  time: string
  topic: string
  id: string
  task?: string
  level: Level
  previous: Level
  was?: Level
  message: string
  fields?: Record<string, unknown>
  'open-for'?: string
  silenced?: boolean
  by?: { name: string; note?: string }
}

export interface History extends Missing {
  total: number
  changes: Change[]
  'known-since'?: string
}

export interface Matcher {
  name: string
  value: string
  isRegex?: boolean
  isEqual?: boolean
}

export interface Window {
  days?: string
  from: string
  to: string
}

export interface Silence {
  id: string
  topic?: string
  event?: string
  tags?: Texts
  levels?: Level[]
  matchers?: Matcher[]
  author?: string
  comment?: string
  created: string
  starts?: string
  expires?: string
  until?: 'ok'
  kind?: 'on-it'
  windows?: Window[]
  zone?: string
  alerts?: { topic: string; event: string }[]
  hits?: number
  state?: 'holds' | 'pending' | 'ended'
}

/* Of those that are not over, the ones that end first. */
export const SILENCES = '/alerts/silences?limit=100'
export interface SilenceList {
  total: number
  silences: Silence[]
}

export interface Preview {
  hits: number
  events: AlertRow[]
  loud: number
  'loud-events': AlertRow[]
  others: number
  'kept-back'?: {
    count: number
    levels: ByLevel
    'half-hours': number[]
    alerts: { topic: string; id: string; message: string; count: number }[]
  }
}

export interface Delivery {
  topic: string
  handler: string
  kind?: string
  event: string
  level: Level
  message?: string
  time: string
  since: string
  state: 'waiting' | 'running' | 'retrying' | 'sent' | 'given-up'
  attempts?: number
  ended?: string
  duration?: string
  status?: number
  answer?: string
  error?: string
  member?: string
  'dead-letter'?: number
  to?: string // these three with body=true
  body?: string
  'body-bytes'?: number // of all of it, where it was cut
}

export interface Handler {
  topic: string
  handler: string
  kind: string
  state: 'failing' | 'slow' | 'works' | 'idle'
  'failing-since'?: string
  waiting?: number
  last?: { time: string; duration?: string; status?: number; answer?: string; error?: string }
  day?: { sent: number; 'given-up': number; hours?: [number, number][] }
}

export interface Task {
  id: string
  type: 'stream' | 'batch' | 'invalid'
  status: 'enabled' | 'disabled'
  executing: boolean
  error?: string
  modified?: string
  'last-enabled'?: string
  script?: string
}

export interface TaskRow extends Omit<Task, 'script'> {
  open: ByLevel
  week: { alerts: number; ended: number; brief: number; messages: number; days: number[] }
  activity: {
    'points-per-second': number
    series: number
    errors: number
    'cpu-ns': number
    failing?: string
  } | null
  trouble?: { kind: 'does-not-run' | 'all-fail' | 'no-data' | 'noisy' | 'never-alerted'; text: string; 'cannot-alert': boolean }
}

export interface TaskList {
  all: number
  'cannot-alert': number
  'look-at': { total: number; tasks: TaskRow[] }
  total: number
  tasks: TaskRow[]
}

export interface Node {
  node: string
  kind: string
  parents: string[]
  in: number
  out: number
  dropped: { count: number; why: string }[]
  holds?: string | null
  errors: { count: number; error: string }[]
  groups: number
  bytes: number
  cpu_ns: number
  emits?: 'points' | 'batches'
  line?: number
  character?: number
  edges?: { to: string; processed: number }[]
  values?: Record<string, number> // passed on at the time that is asked for
  points?: number // of a batch
  ranges?: Record<string, [number, number]> // of its fields
}

export interface Why {
  node: string
  event: string
  at?: string // nothing: it was not known yet
  level?: Level
  sentence?: string
  values?: Record<string, number>
  conditions?: {
    level: Level
    text: string
    holds?: boolean
    operands?: { text: string; value: unknown }[]
    nearest?: { text: string; value: number; op: string; limit: number; short: number }
  }[]
  series?: {
    field: string
    from: string
    times: number[]
    values: (number | null)[]
    levels?: number[]
    came?: { node: string; field: string; values?: (number | null)[]; lowest?: (number | null)[]; highest?: (number | null)[] } // before it was worked on
  }
  limits?: { level: Level; op: string; value: number }[]
  events?: string[]
}

export interface Explanation {
  nodes: Node[]
  why?: Why
}

export interface Figures {
  'points-per-second'?: number
  'points-per-second-hour'?: number[] // in each half minute
  topics?: number
  tasks?: number
  'stream-tasks'?: number
  'tasks-executing'?: number
  'topics-delivering'?: number
  'deliveries-waiting'?: number
  'waiting-for'?: string[] // handlers
  cpu?: number
  'memory-bytes'?: number
  series?: number
  uptime?: string
  'last-point'?: string
}

export interface Member {
  id: string
  name?: string
  version?: string
  'api-address'?: string
  status: string
  answers: boolean
  asked?: boolean
  figures?: Figures
  last?: Figures
  'away-since'?: string
  problems?: string[]
  reaches?: string[] // IDs of others
  open?: ByLevel
  'definitions-behind'?: number
}

export interface LogEntry {
  time: string
  name?: string
  level: string
  text: string
  fields?: Record<string, unknown>
}

export interface Me {
  authentication: boolean
  'signed-in': boolean
  name?: string
  admin?: boolean
  'may-change': boolean
  'may-read': boolean
  server?: { id: string; name: string; version: string }
}

/* --- on call --- */

export interface Shift {
  from: string
  to: string
  people: string[]
}

export interface Schedule {
  id: string
  zone: string
  'on-call': string[]
  next: string[]
  until?: string
  overrides: { id: string; person: string; from: string; to: string; by: string }[]
  problems: string[]
}

export interface OnCallAnswer {
  people: { id: string; contacts: string[] }[]
  schedules: Schedule[]
}
