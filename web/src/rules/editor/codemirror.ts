/* The editor of scripts: CodeMirror with the words of TICKscript. */
import {
  autocompletion,
  type Completion,
  type CompletionContext,
  type CompletionResult,
  closeBrackets,
  completionKeymap
} from '@codemirror/autocomplete'
import { defaultKeymap, history, historyKeymap, indentWithTab } from '@codemirror/commands'
import { HighlightStyle, StreamLanguage, syntaxHighlighting } from '@codemirror/language'
import { type Diagnostic, lintGutter, lintKeymap, setDiagnostics } from '@codemirror/lint'
import { EditorState } from '@codemirror/state'
import { drawSelection, EditorView, highlightActiveLine, keymap, lineNumbers } from '@codemirror/view'
import { tags } from '@lezer/highlight'

/* --- the language --- */

const tick = StreamLanguage.define<{ text: boolean }>({
  name: 'TICKscript',
  startState: () => ({ text: false }), // '''of many lines'''
  token(stream, state) {
    if (state.text || stream.match("'''")) {
      state.text = !stream.match(/^.*?'''/)
      if (state.text) stream.skipToEnd()
      return 'string'
    }
    if (stream.eatSpace()) return null
    if (stream.match('//')) {
      stream.skipToEnd()
      return 'comment'
    }
    if (stream.match(/^'(\\.|[^'\\])*'?/)) return 'string'
    if (stream.match(/^"(\\.|[^"\\])*"?/)) return 'variableName'
    if (stream.match(/^\d[\w.]*/)) return 'number'
    if (stream.match(/^[|@]\w*/) || stream.match(/^(var|dbrp|lambda|stream|batch|AND|OR|TRUE|FALSE)\b/)) return 'keyword'
    if (!stream.match(/^\w+/)) stream.next()
    return null
  },
  languageData: { commentTokens: { line: '//' }, closeBrackets: { brackets: ['(', '[', "'", '"'] } }
})

const colours = HighlightStyle.define([
  { tag: tags.keyword, fontWeight: '600' },
  { tag: tags.comment, color: 'var(--ink-2)' },
  { tag: tags.string, color: 'var(--info-text)' }
])

const theme = EditorView.theme({
  '&': { fontSize: '0.8125rem' },
  '&.cm-focused': { outline: '2px solid var(--ink)', outlineOffset: '-2px' },
  '.cm-scroller': { fontFamily: 'var(--mono)', lineHeight: '1.6' },
  '.cm-content': { caretColor: 'var(--ink)' },
  '.cm-cursor': { borderLeftColor: 'var(--ink)' },
  '.cm-gutters': { background: 'var(--paper)', color: 'var(--ink-2)', border: '0' },
  '.cm-activeLine': { background: 'transparent' },
  '&.cm-focused .cm-activeLine': { background: 'color-mix(in srgb, var(--sunken) 60%, transparent)' },
  '.cm-selectionBackground, &.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground': { background: 'var(--line)' },
  '.cm-tooltip, .cm-panels': { background: 'var(--paper)', color: 'var(--ink)', border: '1px solid var(--control)', borderRadius: '4px' },
  '.cm-tooltip-autocomplete > ul > li[aria-selected]': { background: 'var(--sunken)', color: 'var(--ink)' },
  '.cm-completionDetail': { color: 'var(--ink-2)', fontStyle: 'normal' },
  '.cm-completionInfo': { font: '0.8125rem/1.4 var(--font)', maxWidth: '24rem' },
  '.cm-diagnostic': { font: '0.8125rem/1.4 var(--font)', borderLeftColor: 'var(--critical)' },
  '.cm-diagnosticAction': { background: 'var(--ink)', color: 'var(--paper)', font: 'inherit', padding: '2px 8px' }
})

/* --- completion --- */

interface Word {
  name: string
  arguments: string
  about: string
  properties?: Word[]
  handlers?: boolean
}
export interface Words {
  nodes: Word[]
  handlers: Word[]
  functions: Word[]
}

const option = (w: Word, type: string): Completion => ({ label: w.name, detail: w.arguments, info: w.about, type, apply: `${w.name}(` })

/* The node, and the handler below it, that a property at this place belongs to. */
function owners(before: string, all: Words): Word[] {
  const node = [...before.matchAll(/\|\s*(\w+)\s*\(/g)].pop()
  const of = all.nodes.find((n) => n.name === node?.[1])
  if (!node || !of) return []
  const methods = [...before.slice(node.index).matchAll(/\.\s*(\w+)\s*\(/g)].map((m) => m[1])
  const handler = methods.map((m) => of.handlers && all.handlers.find((h) => h.name === m)).filter((h) => !!h)
  return [...handler.slice(-1), of]
}

const completions =
  (words: Options['words']) =>
  async (context: CompletionContext): Promise<CompletionResult | null> => {
    const word = context.matchBefore(/[|.]?\s*\w*/)
    const before = context.state.sliceDoc(0, word?.from ?? context.pos)
    if (!word || (word.from === word.to && !context.explicit)) return null
    const all = await words().catch(() => undefined)
    if (!all) return null
    const sign = /^[|.]/.exec(word.text)?.[0]
    const from = word.to - (/\w*$/.exec(word.text)?.[0].length ?? 0)
    if (sign === '|') return { from, options: all.nodes.map((n) => option(n, 'class')), validFor: /^\w*$/ }
    if (sign === '.') {
      const of = owners(before, all)
      const handlers = of.some((o) => o.handlers) ? all.handlers.map((h) => option(h, 'function')) : []
      return {
        from,
        options: [...of.flatMap((o) => (o.properties ?? []).map((p) => option(p, 'property'))), ...handlers],
        validFor: /^\w*$/
      }
    }
    const isLambda = /lambda:[^\n]*$/.test(before)
    if (!isLambda && !context.explicit) return null
    const vars = [...context.state.doc.toString().matchAll(/^\s*var\s+(\w+)/gm)].map((m) => ({ label: m[1] as string, type: 'variable' }))
    return { from, options: [...vars, ...(isLambda ? all.functions.map((f) => option(f, 'function')) : [])], validFor: /^\w*$/ }
  }

/* --- the editor --- */

export interface Marked {
  from: number
  to: number
  message: string
  correction?: string | undefined
}

export interface Options {
  text: string
  fixed: boolean
  set: (text: string) => void
  words: () => Promise<Words>
}

export interface Editor {
  put: (text: string) => void
  mark: (mistakes: Marked[]) => void
  close: () => void
}

const diagnostic = ({ from, to, message, correction }: Marked): Diagnostic => ({
  from,
  to,
  message,
  severity: 'error',
  actions: correction
    ? [{ name: `Write ${correction}`, apply: (view, from, to) => view.dispatch({ changes: { from, to, insert: correction } }) }]
    : []
})

export function edit(parent: HTMLElement, { text, fixed, set, words }: Options): Editor {
  const view = new EditorView({
    parent,
    state: EditorState.create({
      doc: text,
      extensions: [
        lineNumbers(),
        EditorView.lineWrapping, // the page scrolls, not a part of it
        lintGutter(),
        history(),
        drawSelection(),
        closeBrackets(),
        highlightActiveLine(),
        tick,
        syntaxHighlighting(colours),
        theme,
        autocompletion({ override: [completions(words)], icons: false }),
        keymap.of([...completionKeymap, ...lintKeymap, ...defaultKeymap, ...historyKeymap, indentWithTab]),
        EditorState.tabSize.of(4),
        EditorState.readOnly.of(fixed),
        EditorView.contentAttributes.of({ 'aria-label': 'Script. Escape, then Tab leaves the editor.' }),
        // Here it closes what is open, and lets Tab leave the editor. For the page it would mean "back".
        EditorView.domEventHandlers({ keydown: (e) => void (e.key === 'Escape' && e.stopPropagation()) }),
        EditorView.updateListener.of((u) => u.docChanged && set(u.state.doc.toString()))
      ]
    })
  })
  return {
    // Only what differs is replaced, so that the cursor and the history stay.
    put: (next) => {
      const old = view.state.doc.toString()
      const shorter = Math.min(old.length, next.length)
      let from = 0
      while (from < shorter && old[from] === next[from]) from++
      let same = 0
      while (same < shorter - from && old[old.length - 1 - same] === next[next.length - 1 - same]) same++
      if (old !== next) view.dispatch({ changes: { from, to: old.length - same, insert: next.slice(from, next.length - same) } })
    },
    mark: (mistakes) => {
      const end = view.state.doc.length
      const inside = mistakes.map((m) => diagnostic({ ...m, from: Math.min(m.from, end), to: Math.min(m.to, end) }))
      view.dispatch(setDiagnostics(view.state, inside))
    },
    close: () => view.destroy()
  }
}
