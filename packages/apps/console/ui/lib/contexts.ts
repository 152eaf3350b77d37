import { createContext } from 'preact'
import type { Cluster, Session } from '../../src/api-types.ts'
import type { Query } from './query.ts'

export type Theme = 'light' | 'dark'

export const SessionContext = createContext<Session>({ principal: undefined, services: [] })
export const ClusterContext = createContext<Query<Cluster>>({ data: undefined, error: undefined })
export const ThemeContext = createContext<Theme>('light')
