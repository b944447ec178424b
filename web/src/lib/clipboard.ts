/* Copies texts and links to the clipboard. */

import { showMessage } from '../components/toast'

/* Copies `text`, and shows a confirmation that calls it `description`. Programs that accept rich text paste `html` instead, if it is
 * given. execCommand() is used because navigator.clipboard needs HTTPS. */
export function copyToClipboard(text: string, description: string, html = ''): void {
  const area = document.createElement('textarea')
  area.value = text
  document.body.append(area)
  area.select()
  area.oncopy = (event) => {
    if (!html) return
    event.preventDefault()
    event.clipboardData?.setData('text/plain', text)
    event.clipboardData?.setData('text/html', html)
  }
  document.execCommand('copy')
  area.remove()
  showMessage(`${description} was copied.`)
}

/* Copies the URL of the current screen, with the page's title as the text of the link. */
export function copyLink(): void {
  const link = document.createElement('a')
  link.href = location.href
  link.textContent = document.title.replace(/^\(\d+\) | · Kapacitor$/g, '')
  copyToClipboard(link.href, 'The link', link.outerHTML)
}
