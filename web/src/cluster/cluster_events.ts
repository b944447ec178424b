/* Turns the log entries of all members into the history of the cluster. Entries of several members about the same event are merged. */

import type { Level, LogEntry, Member } from '../api/types'
import { capitalize } from '../lib/format'
import { getMemberName } from './member_names'

const SAME_EVENT_MS = 30_000
const SUBJECT_FIELDS = ['problem', 'member', 'task', 'topic', 'handler', 'template', 'id']

/* The kinds of events about a member, each with its level and the words that follow the member's name. */
const MEMBER_EVENTS: Partial<Record<NonNullable<LogEntry['kind']>, [Level, string]>> = {
  started: ['INFO', 'started'],
  added: ['INFO', 'joined the cluster'],
  joined: ['INFO', 'joined the cluster'],
  removed: ['INFO', 'left the cluster'],
  alive: ['OK', 'came online'],
  suspected: ['WARNING', 'stopped responding'],
  failed: ['CRITICAL', 'went down'],
  stopped: ['INFO', 'shut down'],
  leading: ['INFO', 'took over sending notifications']
}

export interface ClusterEvent {
  time: string
  level: Level
  text: string
  /* The members that have logged it. It is empty if the text names its member. */
  reporters: string[]
}

export const replaceMemberIds = (text: string, members: Member[]): string =>
  members.reduce((t, member) => t.replaceAll(member.id, getMemberName(member)), text)

function describeEntry({ kind, text, level, name = '', fields = {} }: LogEntry, members: Member[]) {
  const readField = (field: string) => replaceMemberIds(`${fields[field] ?? ''}`, members)
  const memberEvent = kind && MEMBER_EVENTS[kind]
  const subject = readField('member').replace(/^([\da-f]{8})-[\da-f-]{27}$/, 'Former member $1') || name
  if (memberEvent) return { level: memberEvent[0], subject: kind === 'added' ? name : subject, description: memberEvent[1] }
  const subjectDetails = SUBJECT_FIELDS.map(readField).filter(Boolean).join(', ')
  const description =
    kind === 'problem' ? `Problem: ${readField('text') || subjectDetails}` : capitalize(text) + (subjectDetails && `: ${subjectDetails}`)
  return { level: (level === 'error' ? 'CRITICAL' : 'WARNING') as Level, subject: '', description }
}

/* Both the entries and the returned events are ordered from newest to oldest. */
export function listClusterEvents(entries: LogEntry[], members: Member[]): ClusterEvent[] {
  const merged: (ReturnType<typeof describeEntry> & { time: string; names: Set<string> })[] = []
  for (const entry of entries) {
    if (entry.fields?.problem === 'MemberDown') continue // The log entry of the kind 'failed' reports the same event.
    const event = describeEntry(entry, members)
    const name = event.subject || entry.name || ''
    const duplicate = merged.findLast(
      (other) =>
        other.description === event.description &&
        Date.parse(other.time) - Date.parse(entry.time) < SAME_EVENT_MS &&
        other.subject === event.subject
    )
    // A member that went down, returned and went down again has three events.
    const hasStateChangedBetween =
      duplicate?.subject &&
      merged
        .slice(merged.indexOf(duplicate) + 1)
        .some((other) => other.subject === name && [other.level, duplicate.level].includes('CRITICAL'))
    if (duplicate && !hasStateChangedBetween) duplicate.names.add(name)
    else merged.push({ ...event, time: entry.time, names: new Set([name]) })
  }
  return merged.map(({ time, level, subject, description, names }) => ({
    time,
    level,
    text: `${subject} ${description}`.trim(),
    reporters: subject ? [] : [...names]
  }))
}
