// Without faults, the simulated network must satisfy the same contract as the gRPC transport.
import type { MessageNetwork } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedNetwork } from '@naru/fakes'
import { messageNetworkContract } from './message-network.contract.ts'
import { streamCodecs } from './stream-codecs.ts'

const codecs = streamCodecs()

messageNetworkContract(() => {
  const clock = new SimulatedClock()
  // The suite sends a few hundred messages at once without waiting.
  const hosts = new SimulatedNetwork(clock, new SeededRandom(1), { codecs, maxOverrun: 1_000 })
  const { network: port } = hosts.start('a')
  const network: MessageNetwork = {
    open: (address, service) => port.open(address, service),
    async listen(address, accept) {
      const server = await port.listen(address, accept)
      // Closing takes virtual time, so the clock must be advanced.
      return { address: server.address, close: () => clock.drive(server.close()) }
    },
  }
  let next = 1
  return {
    network,
    address: () => ({ host: 'a', port: next++ }),
    unusedAddress: () => ({ host: 'a', port: 9 }),
    until: async (condition) => {
      for (let step = 0; !condition(); step++) {
        if (step > 20_000) throw new Error('Condition was not met within 20,000 steps')
        await clock.step()
      }
    },
  }
})
