/** Lets a source without `tablesIn` have its new topics compacted. */
const key = Symbol.for('naru.latestPerKey')

/**
 * A member for `defineSource`.
 * @param test Whether a key's last record replaces all earlier ones, in every topic with keys.
 */
export function latestPerKey<Config>(test: (config: Config) => boolean): object {
  return { [key]: test }
}

export function isLatestPerKey(connector: object, config: unknown): boolean {
  return (connector as { [key]?: (config: unknown) => boolean })[key]?.(config) === true
}
