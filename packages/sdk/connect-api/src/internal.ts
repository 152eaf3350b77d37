/** For Naru's own packages. Not part of the public API: any release may change it. */

export type { ParsedConfig } from './config.ts'
export { namesOf, parseConfig, unknownKeys } from './config.ts'
export { parsePositions, stringifyPositions } from './positions.ts'
