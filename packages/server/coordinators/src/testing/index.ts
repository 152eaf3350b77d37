export { MemoryStateStore, memoryStorage } from './memory-state-store.ts'
