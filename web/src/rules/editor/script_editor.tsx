/* The script of a rule, in an editor where there is room for one. */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { call } from '../../api/client'
import { wide } from '../../components/button'
import { type Mistake, offsetOf } from '../values/rule_values'
import type { Editor, Words } from './codemirror'

let asked: Promise<Words> | undefined

/* Once: they change with the server's version only. */
function words(): Promise<Words> {
  asked ??= call<Words>('GET', '/scripts/words').catch((e) => {
    asked = undefined
    throw e
  })
  return asked
}

/* "parser: unexpected = line 1 char 11 in "..". expected: .." stands at its place, and with a correction nobody needs a list. */
export function textOf(m: Mistake): string {
  const text = m.message.replace(/^parser: /, '').replace(/ line \d+ char \d+ in ".*"\. expected: /s, ', expected ')
  if (m.correction) return text.replace(/, expected .*/s, '')
  return m.hint ? `${text}: ${m.hint}` : text
}

function placeOf(m: Mistake, text: string) {
  const from = m.line ? offsetOf(text, m.line, m.column ?? 1) : 0
  const message = textOf(m)
  return { from, to: from + (m.length ?? 0), message, correction: m.correction }
}

export function Script({
  text,
  changes,
  set,
  mistakes,
  fixed
}: {
  text: string
  changes: number // counts those made beside the editor: what is typed comes back as `text`, too, and may be older by then
  set: (text: string) => void
  mistakes: Mistake[]
  fixed: boolean
}) {
  const ref = useRef<HTMLDivElement>(null)
  const [editor, setEditor] = useState<Editor>()
  const latest = useRef({ text, set })
  latest.current = { text, set }
  useEffect(() => {
    let open: Editor | undefined
    let ended = false
    const load = async () => {
      const { edit } = await import('./codemirror')
      if (ended || !ref.current) return
      open = edit(ref.current, { text: latest.current.text, fixed, words, set: (t) => latest.current.set(t) })
      setEditor(open)
    }
    if (wide.matches) load().catch(() => {}) // the script is shown, and its values can be changed
    return () => {
      ended = true
      open?.close()
      setEditor(undefined)
    }
  }, [fixed, wide.matches])
  useLayoutEffect(() => editor?.put(text), [changes])
  useEffect(() => editor?.mark(mistakes.map((m) => placeOf(m, text))), [editor, JSON.stringify(mistakes)])
  if (!wide.matches) return null
  return (
    <div class="script" ref={ref}>
      {!editor && <pre class="pad">{text}</pre>}
    </div>
  )
}
