import { useMemo, useState } from 'preact/hooks'
import { indentJson, type Language, tokenize } from '../lib/syntax.ts'
import { Button } from './controls.tsx'

/** Laying out more text than this would block the page noticeably. */
const maxLength = 50_000

/** Content only ever becomes text nodes, never markup. */
export function Highlighted({ text, language }: { text: string; language: Language }) {
  return useMemo(
    () =>
      tokenize(text, language).map(({ text, kind }, index) =>
        kind ? (
          <span key={index} class={`token-${kind}`}>
            {text}
          </span>
        ) : (
          text
        ),
      ),
    [text, language],
  )
}

export function Code({ text, language = 'text' }: { text: string; language?: Language }) {
  const [isCopied, setCopied] = useState(false)
  const start = text.slice(0, maxLength)
  const copy = () => void navigator.clipboard?.writeText(text).then(() => setCopied(true))
  return (
    <div class="code">
      <pre>
        <Highlighted text={language === 'json' ? indentJson(start) : start} language={language} />
      </pre>
      <Button
        label="Copy"
        icon={isCopied ? 'check' : 'copy'}
        variant="quiet small icon-only"
        onClick={copy}
      />
      {text.length > maxLength && (
        <footer>
          Only the beginning is shown.
          <Button label="Download all" variant="small" onClick={() => download(text, language)} />
        </footer>
      )}
    </div>
  )
}

function download(text: string, language: Language): void {
  // With this type, a browser never renders the content.
  const href = URL.createObjectURL(new Blob([text], { type: 'application/octet-stream' }))
  const name = `content.${language === 'json' ? 'json' : 'txt'}`
  Object.assign(document.createElement('a'), { href, download: name }).click()
  URL.revokeObjectURL(href)
}
