/** The cluster into which a demo injects faults. */
import type { SecurityOptions } from '@naru/client'
import type { BrokerControl } from '@naru/launcher'

export interface DemoCluster extends AsyncDisposable {
  readonly bootstrap: string
  readonly security: SecurityOptions
  readonly control: BrokerControl
  /** Human-readable summary. */
  readonly description: string
}
