export { SeededRandom } from './machine/seeded-random.ts'
export { SimulatedClock } from './machine/simulated-clock.ts'
export { SimulatedNetwork } from './machine/simulated-network.ts'
