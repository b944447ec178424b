/* Shows the script of a rule in a text editor. A narrow screen has no editor. */

import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { request } from '../../api/client'
import { wideScreenQuery } from '../../lib/viewport'
import { getOffset, type ScriptError } from '../values/rule_values'
import type { Editor, Vocabulary } from './codemirror'

let vocabulary: Promise<Vocabulary> | undefined

/* Loads the names for completion once, because they change only with the server's version. */
function loadVocabulary(): Promise<Vocabulary> {
  vocabulary ??= request<Vocabulary>('GET', '/scripts/words').catch((e) => {
    vocabulary = undefined
    throw e
  })
  return vocabulary
}

/* Shortens an error for display at its position. It drops the position, and also the expected tokens if there is a correction. */
export function formatScriptError(error: ScriptError): string {
  const text = error.message
    .replace(/^parser: |^line \d+ char \d+: /, '')
    .replace(/\*pipeline\.(\w)(\w*)Node/g, (_, first, rest) => `${first.toLowerCase()}${rest}()`)
    .replace(/ line \d+ char \d+ in ".*"\. expected: /s, ', expected ')
  if (error.correction) return text.replace(/, expected .*/s, '')
  return error.hint ? `${text}: ${error.hint}` : text
}

function toErrorMark(error: ScriptError, text: string) {
  const from = error.line ? getOffset(text, error.line, error.column ?? 1) : 0
  const message = formatScriptError(error)
  return { from, to: from + (error.length ?? 0), message, correction: error.correction }
}

export function ScriptEditor({
  text,
  externalEditCount,
  onChange,
  errors,
  readOnly
}: {
  text: string
  // The editor takes over `text` only when this count changes, because `text` lags behind while the user types.
  externalEditCount: number
  onChange: (text: string) => void
  errors: ScriptError[]
  readOnly: boolean
}) {
  const ref = useRef<HTMLDivElement>(null)
  const [editor, setEditor] = useState<Editor>()
  const latestProps = useRef({ text, onChange })
  latestProps.current = { text, onChange }
  useEffect(() => {
    let createdEditor: Editor | undefined
    let isUnmounted = false
    const load = async () => {
      const { createEditor } = await import('./codemirror')
      if (isUnmounted || !ref.current) return
      createdEditor = createEditor(ref.current, {
        text: latestProps.current.text,
        readOnly,
        loadVocabulary,
        onChange: (t) => latestProps.current.onChange(t)
      })
      setEditor(createdEditor)
    }
    if (wideScreenQuery.matches) load().catch(() => {}) // Without the editor, the script is shown as plain text.
    return () => {
      isUnmounted = true
      createdEditor?.destroy()
      setEditor(undefined)
    }
  }, [readOnly, wideScreenQuery.matches])
  useLayoutEffect(() => editor?.setText(text), [externalEditCount])
  useEffect(() => editor?.showErrors(errors.map((error) => toErrorMark(error, text))), [editor, JSON.stringify(errors)])
  if (!wideScreenQuery.matches) return null
  return (
    <div class="script" ref={ref}>
      {!editor && <pre class="padded">{text}</pre>}
    </div>
  )
}
