export { restProxy } from './service.ts'
