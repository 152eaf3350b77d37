/** For Naru's own packages. Not part of the public API: any release may change it. */

export { copyBytes } from '@naru/base'
export { namesOf } from '@naru/model'
export type { ParsedConfig } from './config.ts'
export { isCommentKey, parseConfig, unknownKeys } from './config.ts'
export { keyStoreKeys, loadKeyStores } from './key-stores.ts'
export { isLatestPerKey, latestPerKey } from './latest-per-key.ts'
export { parsePositions, stringifyPositions } from './positions.ts'
export { formatRowKey } from './row-key.ts'
