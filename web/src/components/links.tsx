/* Links to other sites, which open in a new tab. */

import type { ComponentChildren } from 'preact'

/* Turns the URLs in a text into links. */
export const linkify = (text: string): ComponentChildren =>
  text
    .split(/(https?:\/\/[^\s"'<>]+)/)
    .map((part, i) => (i % 2 ? <ExternalLink href={part}>{part.replace(/^https?:\/\//, '')}</ExternalLink> : part))

export const ExternalLink = ({ href, children }: { href: string; children: ComponentChildren }) => (
  <a href={href} target="_blank" rel="noreferrer">
    {children}
  </a>
)
