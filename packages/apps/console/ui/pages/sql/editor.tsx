import { useRef } from 'preact/hooks'
import { Highlighted } from '../../components/code.tsx'
import { Button, ParamCheckbox } from '../../components/controls.tsx'

interface EditorProps {
  text: string
  isRunning: boolean
  onEdit: (text: string) => void
  /** Receives the selection, or else the whole text. */
  onRun: (sql: string) => void
  onStop: () => void
}

/** A transparent text area over its highlighted copy keeps native editing and accessibility. */
export function Editor({ text, isRunning, onEdit, onRun, onStop }: EditorProps) {
  const area = useRef<HTMLTextAreaElement>(null)
  const run = () => {
    const { value = '', selectionStart, selectionEnd } = area.current ?? {}
    onRun(value.slice(selectionStart, selectionEnd) || value)
  }
  return (
    <div class="card">
      <div class="editor">
        <pre aria-hidden="true">
          <Highlighted text={`${text}\n`} language="sql" />
        </pre>
        <textarea
          ref={area}
          aria-label="SQL"
          placeholder="SELECT * FROM orders EMIT CHANGES;"
          spellcheck={false}
          value={text}
          onInput={({ currentTarget }) => onEdit(currentTarget.value)}
          onKeyDown={({ key, ctrlKey, metaKey }) =>
            key === 'Enter' && (ctrlKey || metaKey) && run()
          }
        />
      </div>
      <div class="status-bar">
        <ParamCheckbox label="Read from the beginning" name="earliest" />
        <span />
        <small>
          <kbd>Ctrl Enter</kbd> to run
        </small>
        <Button label="Stop" icon="stop" isDisabled={!isRunning} onClick={onStop} />
        <Button
          label="Run"
          icon="play"
          variant="primary"
          isDisabled={text.trim() === ''}
          onClick={run}
        />
      </div>
    </div>
  )
}
