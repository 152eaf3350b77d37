import { ConfigError } from '@naru/model'

/** `process.roles` or `node.id` contradicts the cluster's metadata. */
export function roleError(message: string, remedy: string): ConfigError {
  const hint = `${remedy}. See docs/guides/CLUSTER.md#dedicated-controllers`
  return new ConfigError('NARU-CFG-003', { message, where: 'process.roles', hint })
}
