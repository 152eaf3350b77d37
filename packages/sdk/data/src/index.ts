export { Decimal, Temporal, type Value } from '@naru/serdes'
export type * from './schema.ts'
