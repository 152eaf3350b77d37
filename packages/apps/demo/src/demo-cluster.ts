/** The cluster into which a demo injects faults. */
import type { SecurityOptions } from '@naru/client'
import type { BrokerControl } from '../../../kits/launcher/src/brokers/broker-control.ts'
import type { Pause } from '../../../kits/launcher/src/processes/pause.ts'

export interface DemoCluster extends AsyncDisposable {
  readonly bootstrap: string
  readonly security: SecurityOptions
  readonly control: BrokerControl
  /** Freezes a broker without closing its connections. */
  pause(nodeId: number): Promise<Pause>
  /** Human-readable summary. */
  readonly description: string
}
