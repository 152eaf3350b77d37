export {
  isCommitTooLarge,
  isJoinTooLarge,
  isSubscriptionTooLarge,
  isSyncTooLarge,
  sum,
} from './size-limits.ts'
export { StateQuota } from './state-quota.ts'
export { commitGrowth, groupBytes, heartbeatGrowth, joinGrowth, syncGrowth } from './state-size.ts'
