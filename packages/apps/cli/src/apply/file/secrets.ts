/**
 * Resolves the `${secret:NAME}` references of resource files. Declarations and plans keep the
 * references, and values are filled in only for requests, so printing a plan reveals no secret.
 */
import { type Configs, entriesOf, type Path, type Problem, type State } from '../state.ts'

/** A name is valid for an environment variable, a file and the key of a Kubernetes Secret. */
export const secretReference = /\$\{secret:([A-Za-z_][\w.-]*)\}/
const allReferences = new RegExp(secretReference, 'g')
/** Excludes `${secrets:namespace/name:key}`, which is a config provider of Strimzi's workers. */
const misspelledReference = /\$\{secret\b|\$\{\s*secrets?\s*:[\w\s.-]*\}/i

export const referenceTo = (name: string) => `\${secret:${name}}`

export function secretNamesIn(text: string): string[] {
  return [...text.matchAll(allReferences)].map(([, name]) => name as string)
}

/** Returns undefined if there is no such secret. Throws an error that contains no secret. */
export type SecretSource = (name: string) => string | undefined

export class Secrets {
  readonly problems: Problem[] = []
  readonly #values = new Map<string, string>()

  constructor(declared: State, source: SecretSource) {
    for (const [name, { password = '' }] of entriesOf(declared.users))
      this.#load(password, ['users', name, 'password'], source)
    for (const [name, { config }] of entriesOf(declared.connectors)) {
      for (const [key, text] of Object.entries(config))
        this.#load(text, ['connectors', name, 'config', key], source)
    }
  }

  reveal(text: string): string {
    return text.replace(allReferences, (_, name) => this.#values.get(name) as string)
  }

  revealAll(config: Configs): Configs {
    return Object.fromEntries(Object.entries(config).map(([key, text]) => [key, this.reveal(text)]))
  }

  #load(text: string, path: Path, source: SecretSource): void {
    const reject = (message: string) => this.problems.push({ path, message })
    // A misspelled reference would be stored as the secret itself.
    if (misspelledReference.test(text.replace(allReferences, '')))
      reject(`A reference must have the form ${referenceTo('NAME')}, with letters, digits and _.-`)
    for (const name of secretNamesIn(text)) {
      try {
        const value = this.#values.get(name) ?? source(name)
        if (value) this.#values.set(name, value)
        else if (value === '') reject(`Secret ${name} is empty`)
        else reject(`Secret ${name} is missing: set that variable, or put that file in --secrets`)
      } catch (error) {
        reject((error as Error).message)
      }
    }
  }
}
