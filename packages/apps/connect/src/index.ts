export { InvalidConfigError } from './config/planner.ts'
export { catalog } from './plugins/catalog.ts'
export { connectWorker } from './service.ts'
export { type StandaloneListener, standaloneWorker } from './standalone.ts'
