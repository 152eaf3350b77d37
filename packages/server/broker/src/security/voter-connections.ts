/**
 * Tests whether this node could connect to the voters again. Open connections outlast a change of
 * keys or passwords, and files that are consistent in themselves may not match those of the peers.
 */
import { type Address, type Clock, type MessageNetwork, sleep } from '@naru/base'
import { type MetadataRuntime, registeredAddressOf } from '@naru/consensus'
import type { NodeId } from '@naru/model'
import type { BrokerContext } from '../context.ts'

/** Less than the time for which another node waits for the restart problems of this one. */
const timeoutMs = 1_500
const pollIntervalMs = 20

type Options = Pick<BrokerContext, 'config' | 'clock' | 'network' | 'security'>

/** Makes a voter that responds, but fails a new connection, a reason not to restart. */
export function checkVotersBeforeRestart(
  { config, clock, network, security }: Options,
  metadata: Pick<MetadataRuntime, 'image' | 'voterIds' | 'statusOf'>,
): void {
  const { tls, peerLogin } = security.of(config.security.controller)
  if (network === undefined || (tls ?? peerLogin) === undefined) return
  const problemOf = async (id: NodeId) => {
    const address = config.peerAddresses.get(id) ?? registeredAddressOf(metadata.image, id)
    if (id === config.nodeId || address === undefined) return undefined
    const cause = await tryConnection(network, clock, address)
    if (cause === undefined) return undefined
    const status = await metadata.statusOf(id, timeoutMs)
    if (status === 'down' || status === 'silent') return undefined
    return `A new connection to node ${id} fails: ${cause}`
  }
  security.secrets?.add({
    async checkRestart() {
      const deadline = sleep(clock, timeoutMs).then(() => undefined)
      const checks = metadata.voterIds.map((id) => Promise.race([problemOf(id), deadline]))
      return (await Promise.all(checks)).find((problem) => problem !== undefined)
    },
  })
}

/** Returns why the setup failed. Sends no message, which would replace the link that is in use. */
async function tryConnection(
  network: MessageNetwork,
  clock: Clock,
  address: Address,
): Promise<string | undefined> {
  const stream = network.open(address, 'peer')
  let outcome: { readonly cause: string | undefined } | undefined
  stream.handle({
    message() {},
    drain() {},
    close(_, cause) {
      outcome = { cause }
    },
  })
  while (outcome === undefined && stream.isConnecting === true) await sleep(clock, pollIntervalMs)
  const cause = outcome?.cause
  stream.reset()
  return cause
}
