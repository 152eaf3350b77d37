import type { ConnectCluster } from '../connect-cluster.ts'
import type { Config, TestDatabase } from './test-database.ts'

interface Copy extends AsyncDisposable {
  readonly source: TestDatabase
  readonly target: TestDatabase
  topicOf(this: void, table: string): string
  startSink(overrides?: Config): Promise<void>
  expectEqual(table: string): Promise<void>
  verify(): Promise<object>
}

/** The servers and helpers of table-states.test.ts, for scenarios in other files. */
export interface Harness {
  cluster(this: void): ConnectCluster
  startSource(this: void, kind: 'MySql' | 'Postgres', setUp: string, config?: Config): Promise<Copy>
  setAsideIn(this: void, connector: string): Promise<Record<string, unknown>>
  expectSetAside(this: void, connector: string, ...tables: string[]): Promise<void>
  until(this: void, check: () => Promise<void>): Promise<void>
}
