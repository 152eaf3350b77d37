import { useEffect, useState } from 'preact/hooks'
import type { Session } from '../../src/api-types.ts'
import { Loaded } from '../components/status.tsx'
import { unauthorizedEvent } from '../lib/api.ts'
import { SessionContext, type Theme, ThemeContext } from '../lib/contexts.ts'
import { refresh, useQuery } from '../lib/query.ts'
import { Login } from './login.tsx'
import { Shell } from './shell.tsx'

const themeKey = 'naru-theme'
const prefersDark = matchMedia('(prefers-color-scheme: dark)')

/** Follows the system until the user chooses a theme. */
function useTheme(): [Theme, () => void] {
  const [chosen, choose] = useState(localStorage.getItem(themeKey))
  const [isSystemDark, setSystemDark] = useState(prefersDark.matches)
  useEffect(() => {
    prefersDark.onchange = ({ matches }) => setSystemDark(matches)
  }, [])
  const theme = (chosen === null ? isSystemDark : chosen === 'dark') ? 'dark' : 'light'
  // Charts read the colors in their effects, so the attribute must change first.
  document.documentElement.dataset['theme'] = theme
  const toggle = () => {
    const other = theme === 'dark' ? 'light' : 'dark'
    localStorage.setItem(themeKey, other)
    choose(other)
  }
  return [theme, toggle]
}

export function App() {
  const [theme, toggleTheme] = useTheme()
  const session = useQuery<Session>('/session', Infinity)
  useEffect(() => {
    addEventListener(unauthorizedEvent, refresh)
    return () => removeEventListener(unauthorizedEvent, refresh)
  }, [])
  if (session.error?.status === 401) return <Login />
  if (session.data === undefined)
    return (
      <main class="login">
        <Loaded query={session}>{() => null}</Loaded>
      </main>
    )
  return (
    <SessionContext.Provider value={session.data}>
      <ThemeContext.Provider value={theme}>
        <Shell onToggleTheme={toggleTheme} />
      </ThemeContext.Provider>
    </SessionContext.Provider>
  )
}
