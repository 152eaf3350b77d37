export { consoleKeys } from './config.ts'
export type { BrokerExit, Supervisor } from './context.ts'
export { webConsole } from './service.ts'
