/** For Naru's own packages. Not part of the public API: any release may change it. */

export { namesOf } from '@naru/model'
export type { ParsedConfig } from './config.ts'
export { parseConfig, unknownKeys } from './config.ts'
export { parsePositions, stringifyPositions } from './positions.ts'
