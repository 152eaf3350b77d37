/** Finds plugins by the names that configs give them. */
import type { ConfigProblem, OptionError } from '@naru/connect-api'

interface Named {
  readonly name: string
  readonly aliases?: readonly string[]
}

export const javaPluginHint =
  "A Java plugin runs in Kafka's own worker, with the same brokers (docs/guides/JAVA-CONNECTORS.md)"

export const simpleName = (name: string) => name.slice(name.lastIndexOf('.') + 1)

/** Whether `className` names a plugin, in any of the forms that Kafka Connect accepts. */
export function hasName({ name, aliases = [] }: Named, className: string): boolean {
  return [name, ...aliases].some((each) =>
    [each, simpleName(each), simpleName(each).replace(/Connector$/, '')].includes(className),
  )
}

/** If several plugins have the name, the first one wins. */
export function findPlugin<T extends Named>(
  plugins: readonly T[],
  className: string,
): T | undefined {
  return plugins.find((plugin) => hasName(plugin, className))
}

/** Blames a failed `create` on the option that it names, or else on the key of the class. */
export function problemOf(error: unknown, prefix: string, classKey: string): ConfigProblem {
  const message = error instanceof Error ? error.message : String(error)
  // Not `instanceof`: a plugin may have its own copy of the API.
  if (error instanceof Error && error.name === 'OptionError') {
    const key = prefix + (error as OptionError).key
    return { key, message: `${key} ${message}` }
  }
  return { key: classKey, message: `${classKey} cannot be created: ${message}` }
}
