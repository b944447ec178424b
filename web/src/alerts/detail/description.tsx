/* The texts that come with an alert: its details, annotations, runbook and note. */

import type { ComponentChildren } from 'preact'
import type { AlertRow } from '../../api/types'
import { Avatar } from '../../components/avatar'
import { ExternalLink, linkify } from '../../components/links'
import { quoteNote } from '../history_texts'

/* The details of an alert are HTML that was written for mail. Only their text, line breaks and links are rendered. */
function renderAsText(node: Node): ComponentChildren {
  const text = node.nodeValue ?? ''
  if (node.nodeType === 3) return text.trim() ? linkify(text) : ' '
  if (/^(SCRIPT|STYLE|HEAD|#comment)$/.test(node.nodeName)) return null
  const children = [...node.childNodes].map(renderAsText)
  const href = (node as Element).getAttribute?.('href') ?? ''
  if (/^https?:/.test(href)) return <ExternalLink href={href}>{node.textContent}</ExternalLink>
  return /^(P|DIV|H\d|[OU]L|LI|T[RABLE]+|BR|PRE)$/.test(node.nodeName) ? <span class="block">{children}</span> : children
}

const isRunbook = (name: string) => /^runbook(_url)?$/i.test(name)
const isUrl = (value: unknown) => /^\s*https?:\/\//i.test(`${value}`)

/* Links to the runbook in a tag, field or annotation of the alert, if it has one. */
export function RunbookLink({ alert }: { alert: AlertRow }) {
  const runbookEntry = Object.entries({ ...alert.tags, ...alert.fields }).find(([name, value]) => isRunbook(name) && isUrl(value))
  return runbookEntry ? (
    <p>
      <a class="runbook" data-icon="Runbook" href={`${runbookEntry[1]}`} target="_blank" rel="noreferrer">
        Runbook
      </a>
    </p>
  ) : null
}

/* Shows the note of the acknowledgement and the link to the runbook. */
export const ResponderNotes = ({ alert }: { alert: AlertRow }) => (
  <>
    {alert.by?.note && (
      <p class="responder-note">
        <Avatar name={alert.by.name} />
        {alert.by.name}: {quoteNote(alert.by.note)}
      </p>
    )}
    <RunbookLink alert={alert} />
  </>
)

/* Shows the description and the other annotations of a Prometheus alert, which are plain text. */
export function PlainDescription({ alert }: { alert: AlertRow }) {
  const text = alert.advice ?? (alert.details === alert.message ? '' : alert.details)
  const isShownElsewhere = (name: string, value: string) =>
    ['generatorURL', 'endsAt', 'summary', 'description'].includes(name) ||
    [alert.message, alert.details].includes(value) ||
    (isRunbook(name) && isUrl(value))
  const otherAnnotations = Object.entries(alert.fields ?? {}).filter(
    ([name, value]) => typeof value === 'string' && !isShownElsewhere(name, value)
  )
  if (!text && !otherAnnotations.length) return null
  return (
    <div class="section">
      <h2>{alert.advice ? 'What to do' : 'Description'}</h2>
      <p class="details">{linkify(text ?? '')}</p>
      {otherAnnotations.map(([name, value]) => (
        <p key={name} class="details">
          <span class="muted">{name}:</span> {linkify(`${value}`)}
        </p>
      ))}
    </div>
  )
}

export function HtmlDetails({ text = '' }: { text?: string | undefined }) {
  // DOMParser executes nothing. Event handlers are removed only so that the browser does not log that it has blocked them.
  const body = new DOMParser().parseFromString(
    text.replace(/<[a-z][^<>]*/gi, (tag) => tag.replace(/\son\w+=/gi, ' x=')),
    'text/html'
  ).body
  const plain = body.textContent?.trim()
  if (!plain || plain.startsWith('{')) return null
  return (
    <div class="section">
      <p class="details">{renderAsText(body)}</p>
    </div>
  )
}
