import { useContext } from 'preact/hooks'
import { Button } from '../components/controls.tsx'
import { Icon } from '../components/icon.tsx'
import { Badge, toneOf } from '../components/status.tsx'
import { ClusterContext, SessionContext, ThemeContext } from '../lib/contexts.ts'
import { logOut } from '../lib/login.ts'
import { pages } from '../pages/index.ts'
import { ClusterSwitcher } from './cluster-switcher.tsx'

export function Sidebar(props: { current: string; onJump: () => void; onToggleTheme: () => void }) {
  const { current, onJump, onToggleTheme } = props
  return (
    <aside class="sidebar">
      <a class="brand" href="#/">
        Naru
      </a>
      <ClusterSwitcher />
      <button type="button" class="button jump" onClick={onJump}>
        <Icon name="search" /> Go to… <kbd>Ctrl K</kbd>
      </button>
      <Navigation current={current} />
      <Footer onToggleTheme={onToggleTheme} />
    </aside>
  )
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
  const { principal, displayName } = useContext(SessionContext)
  const otherTheme = useContext(ThemeContext) === 'dark' ? 'light' : 'dark'
  return (
    <footer>
      {principal && (
        <div>
          <span class="user" title={principal}>
            {displayName ?? principal.replace(/^User:/, '')}
          </span>
          <Button
            label="Log out"
            icon="logout"
            variant="quiet icon-only"
            onClick={() => void logOut()}
          />
        </div>
      )}
      <div>
        <span role="status">
          <HealthBadge />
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

function HealthBadge() {
  const { data, error } = useContext(ClusterContext)
  // Any other error, such as a lost connection to the console, says nothing about the cluster.
  if (error ? error.status === 503 : data?.isStale) return <Badge tone="bad">No response</Badge>
  if (error || data?.health === 'unknown') return <Badge>Health unknown</Badge>
  return data ? <Badge tone={toneOf(data.health)}>Cluster {data.health}</Badge> : null
}
