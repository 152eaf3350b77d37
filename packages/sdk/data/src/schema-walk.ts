import { SchemaError } from '@naru/serdes'

const maxDepth = 100
const maxTypes = 50_000

/**
 * Guards the expansion of an untrusted schema into a `DataSchema`, which is a finite tree. A small
 * schema that reuses named types can expand exponentially.
 */
export class SchemaWalk {
  readonly #ancestors = new Set<object>()
  #types = 0

  enter<T>(node: object, name: string, visit: () => T): T {
    if (this.#ancestors.has(node)) {
      throw new SchemaError(`Recursive types are not supported, but ${name} contains itself`)
    }
    if (this.#ancestors.size >= maxDepth) {
      throw new SchemaError(`A schema must be nested at most ${maxDepth} levels deep`)
    }
    if (++this.#types > maxTypes) {
      throw new SchemaError(`A schema must expand to at most ${maxTypes} types`)
    }
    this.#ancestors.add(node)
    const result = visit()
    this.#ancestors.delete(node)
    return result
  }
}
