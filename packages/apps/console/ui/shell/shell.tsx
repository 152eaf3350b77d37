import type { ComponentChildren } from 'preact'
import { useContext, useEffect, useErrorBoundary, useRef, useState } from 'preact/hooks'
import type { Cluster } from '../../src/api-types.ts'
import { Button } from '../components/controls.tsx'
import { Icon } from '../components/icon.tsx'
import { Page } from '../components/layout.tsx'
import { Badge, Notice, toneOf } from '../components/status.tsx'
import { ClusterContext, SessionContext, ThemeContext } from '../lib/contexts.ts'
import { mutate, useQuery } from '../lib/query.ts'
import { useRoute } from '../lib/router.ts'
import { pages } from '../pages/index.ts'
import { Palette } from './palette.tsx'

export function Shell({ onToggleTheme }: { onToggleTheme: () => void }) {
  const [id = 'overview', name] = useRoute().segments
  const cluster = useQuery<Cluster>('/cluster', 1500)
  const [isPaletteOpen, setPaletteOpen] = useState(false)
  const main = useRef<HTMLElement>(null)
  useShortcuts(setPaletteOpen)
  const { List, Item } = pages.find((page) => page.id === id) ?? { List: NotFound }
  return (
    <ClusterContext.Provider value={cluster}>
      <div class="shell">
        <Button label="Skip to content" variant="skip" onClick={() => main.current?.focus()} />
        <aside class="sidebar">
          <a class="brand" href="#/">
            Naru
          </a>
          <button type="button" class="button jump" onClick={() => setPaletteOpen(true)}>
            <Icon name="search" /> Go to… <kbd>Ctrl K</kbd>
          </button>
          <Navigation current={id} />
          <Footer onToggleTheme={onToggleTheme} />
        </aside>
        <main ref={main} tabIndex={-1} key={`${id}/${name}`}>
          <Boundary>{Item && name !== undefined ? <Item name={name} /> : <List />}</Boundary>
        </main>
      </div>
      {isPaletteOpen && <Palette onClose={() => setPaletteOpen(false)} />}
    </ClusterContext.Provider>
  )
}

function useShortcuts(setPaletteOpen: (isOpen: boolean) => void): void {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      const isTyping =
        event.target instanceof Element && event.target.matches('input, textarea, select')
      if (event.key === 'k' && (event.ctrlKey || event.metaKey)) setPaletteOpen(true)
      else if (event.key === '/' && !isTyping)
        document.querySelector<HTMLElement>('main [type=search]')?.focus()
      else return
      event.preventDefault()
    }
    addEventListener('keydown', onKeyDown)
    return () => removeEventListener('keydown', onKeyDown)
  }, [setPaletteOpen])
}

function Navigation({ current }: { current: string }) {
  return (
    <nav aria-label="Pages">
      {[...Map.groupBy(pages, ({ section }) => section)].map(([section, entries]) => (
        <div key={section}>
          <p>{section}</p>
          {entries.map(({ id, title }) => (
            <a key={id} href={`#/${id}`} aria-current={id === current && 'page'}>
              <Icon name={id} />
              {title}
            </a>
          ))}
        </div>
      ))}
    </nav>
  )
}

function Footer({ onToggleTheme }: { onToggleTheme: () => void }) {
  const { principal } = useContext(SessionContext)
  const { data, error } = useContext(ClusterContext)
  const otherTheme = useContext(ThemeContext) === 'dark' ? 'light' : 'dark'
  const isUnknown = error !== undefined || data?.isStale
  return (
    <footer>
      {principal && (
        <div>
          <span>{principal.replace(/^User:/, '')}</span>
          <Button
            label="Log out"
            icon="logout"
            variant="quiet icon-only"
            onClick={() => void mutate('DELETE', '/session')}
          />
        </div>
      )}
      <div>
        <span role="status">
          {isUnknown && <Badge tone="bad">No response</Badge>}
          {!isUnknown && data && <Badge tone={toneOf(data.health)}>Cluster {data.health}</Badge>}
        </span>
        <Button
          label={`Use the ${otherTheme} theme`}
          icon={otherTheme}
          variant="quiet icon-only"
          onClick={onToggleTheme}
        />
      </div>
    </footer>
  )
}

/** Keeps the navigation working if a page cannot render a response. */
function Boundary({ children }: { children: ComponentChildren }) {
  const [error] = useErrorBoundary((cause) => reportError(cause))
  return error ? <Notice>This page has failed: {String(error)}</Notice> : children
}

function NotFound() {
  return (
    <Page title="Page not found">
      <a href="#/">Go to the overview</a>
    </Page>
  )
}
