import { useState } from 'preact/hooks'
import type { TopicSummary } from '../../src/api-types.ts'
import { Dialog } from '../components/dialog.tsx'
import { Icon } from '../components/icon.tsx'
import { path } from '../lib/api.ts'
import { matches } from '../lib/format.ts'
import { useQuery } from '../lib/query.ts'
import { pages } from '../pages/index.ts'

const maxResults = 10

/** Jumps to a page or a topic by name. */
export function Palette({ onClose }: { onClose: () => void }) {
  const [text, setText] = useState('')
  const [selected, select] = useState(0)
  const topics = useQuery<TopicSummary[]>('/topics', Infinity).data ?? []
  const results = [
    ...pages.map(({ id, title }) => ({ icon: id, title, href: `#/${id}` })),
    ...topics.map(({ name }) => ({
      icon: 'topics' as const,
      title: name,
      href: path`#/topics/${name}`,
    })),
  ]
    .filter(({ title }) => matches(title, text))
    .slice(0, maxResults)
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: results.length - 1 }[event.key]
    const target = results[selected]
    if (step !== undefined) select((selected + step) % Math.max(1, results.length))
    else if (event.key === 'Enter' && target) {
      location.hash = target.href
      onClose()
    } else return
    event.preventDefault()
  }
  return (
    <Dialog title="Go to" onClose={onClose}>
      <div class="form palette">
        <input
          aria-label="Page or topic"
          placeholder="Page or topic"
          onKeyDown={onKeyDown}
          onInput={({ currentTarget }) => {
            setText(currentTarget.value)
            select(0)
          }}
        />
        <nav aria-label="Results">
          {results.map(({ icon, title, href }, index) => (
            <a key={href} href={href} aria-current={index === selected} onClick={onClose}>
              <Icon name={icon} />
              {title}
            </a>
          ))}
        </nav>
      </div>
    </Dialog>
  )
}
