/** CodeMirror, set up for PostgreSQL with completion of the role's tables and columns. */
import { autocompletion, closeBrackets } from '@codemirror/autocomplete'
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands'
import { PostgreSQL, type SQLNamespace, sql } from '@codemirror/lang-sql'
import { bracketMatching, syntaxHighlighting } from '@codemirror/language'
import { Compartment } from '@codemirror/state'
import { EditorView, keymap, lineNumbers, placeholder } from '@codemirror/view'
import { classHighlighter } from '@lezer/highlight'
import { type RefObject, useEffect, useRef } from 'react'
import { useQuery } from '../data/query.ts'

const columnsSql = `select n.nspname as schema, c.relname as name, json_agg(a.attname order by a.attnum) as columns
  from pg_class c join pg_namespace n on n.oid = c.relnamespace join pg_attribute a on a.attrelid = c.oid
  where c.relkind in ('r', 'p', 'v', 'm') and a.attnum > 0 and not a.attisdropped and has_any_column_privilege(c.oid, 'select')
    and (n.nspname not in ('pg_catalog', 'information_schema') or c.relname like 'lattice%')
  group by 1, 2`

const language = new Compartment()

/** When text is typed over a selection, Chromium adds an inline style, which the content security policy reports. */
const typingOverSelection = EditorView.domEventHandlers({
  beforeinput({ inputType, data }, view) {
    if (inputType !== 'insertText' || data === null || view.state.selection.main.empty) return false
    view.dispatch(view.state.replaceSelection(data), { userEvent: 'input.type', scrollIntoView: true })
    return true
  },
})

interface Props {
  readonly view: RefObject<EditorView | undefined>
  /** A new value reloads the completions. */
  readonly schemaVersion: number
  onRun(): void
}

export function CodeEditor({ view, schemaVersion, onRun }: Props) {
  const host = useRef<HTMLDivElement>(null)
  const run = useRef(onRun)
  run.current = onRun
  const { data: tables, reload } = useQuery<{ schema: string; name: string; columns: string[] }>(columnsSql, {
    everyMs: 300_000,
  })
  useEffect(() => {
    const runKey = {
      key: 'Mod-Enter',
      run: () => {
        run.current()
        return true
      },
    }
    const editor = new EditorView({
      parent: host.current!,
      doc: sessionStorage.editorText ?? '',
      extensions: [
        EditorView.cspNonce.of(document.querySelector('script')!.nonce!),
        EditorView.contentAttributes.of({ 'aria-label': 'SQL', tabindex: '0' }),
        EditorView.lineWrapping,
        typingOverSelection,
        EditorView.updateListener.of(({ docChanged, state }) => {
          if (docChanged && state.doc.length < 1_000_000) sessionStorage.editorText = state.doc.toString()
        }),
        keymap.of([runKey, ...defaultKeymap, ...historyKeymap]),
        language.of(sql({ dialect: PostgreSQL })),
        [history(), lineNumbers(), autocompletion({ maxRenderedOptions: 10 }), closeBrackets(), bracketMatching()],
        syntaxHighlighting(classHighlighter),
        placeholder('select * from lattice_nodes'),
      ],
    })
    view.current = editor
    return () => editor.destroy()
  }, [view])
  useEffect(() => {
    if (schemaVersion > 0) reload()
  }, [schemaVersion, reload])
  useEffect(() => {
    // A dot separates the levels of the editor's namespace, unless it is escaped.
    const level = (name: string) => name.replaceAll('.', '\\.')
    const schema: SQLNamespace = Object.fromEntries(
      (tables ?? []).map(({ schema, name, columns }) => [
        schema === 'pg_catalog' ? name : `${level(schema)}.${level(name)}`,
        columns,
      ]),
    )
    const support = sql({ dialect: PostgreSQL, schema, defaultSchema: 'public' })
    view.current!.dispatch({ effects: language.reconfigure(support) })
  }, [tables, view])
  return <div className="editor" ref={host} />
}
