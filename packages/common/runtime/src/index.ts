export { startBufferCollector } from './garbage-collection.ts'
export { createPinoLogger } from './pino-logger.ts'
