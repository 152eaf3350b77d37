import { runExample } from '../support/example.ts'
import { startContainers } from './containers.ts'
import { runScenario } from './scenario.ts'

await runExample(async () => runScenario(await startContainers()))
