export { residentMb } from './process-usage.ts'
