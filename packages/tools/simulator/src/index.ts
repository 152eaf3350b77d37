export { components, type Simulation, type SimulationSummary } from './components.ts'
