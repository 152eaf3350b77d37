import type { Caller } from '@naru/service-kit'
import type { Properties } from '../catalog/catalog.ts'
import { canonicalName, parseProperty, type QueryProperties } from './config.ts'

/** The state of one request, which its statements can change for those that follow. */
export class Session {
  readonly caller: Caller
  readonly variables: Map<string, string>
  properties: QueryProperties
  readonly #defaults: QueryProperties

  constructor(
    caller: Caller,
    defaults: QueryProperties,
    overrides: Properties = {},
    variables: Properties = {},
  ) {
    this.caller = caller
    this.#defaults = defaults
    this.properties = defaults
    this.variables = new Map(
      Object.entries(variables).map(([name, value]) => [name, String(value)]),
    )
    for (const [name, value] of Object.entries(overrides)) this.set(name, value)
  }

  set(name: string, value: unknown): void {
    this.properties = { ...this.properties, ...parseProperty(name, value) }
  }

  unset(name: string): void {
    this.set(name, (this.#defaults as Properties)[canonicalName(name)])
  }
}
