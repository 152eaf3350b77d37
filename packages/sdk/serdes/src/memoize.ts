/** Caches what is derived from a node of a schema for as long as the schema is in use. */
export function memoize<K extends object, V>(derive: (key: K) => V): (key: K) => V {
  const results = new WeakMap<K, { readonly value: V }>()
  return (key) => {
    let result = results.get(key)
    if (result === undefined) {
      result = { value: derive(key) }
      results.set(key, result)
    }
    return result.value
  }
}
