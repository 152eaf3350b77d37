import { nearestName } from '@naru/model'

/** Returns a "Did you mean" hint for an unknown name, or `fallback` if no name is similar. */
export function suggestion(name: string, names: Iterable<string>, fallback: string): string {
  const nearest = nearestName(name, names)
  return nearest === undefined ? fallback : `Did you mean ${nearest}?`
}
