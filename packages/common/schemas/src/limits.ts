import { InvalidSchemaError } from './types.ts'

export const limits = {
  maxSchemaBytes: 2 * 1024 * 1024,
  maxBytesWithReferences: 8 * 1024 * 1024,
  maxReferences: 1000,
  maxNameLength: 1024,
  maxDepth: 256,
  maxSteps: 2_000_000,
  maxStepsPerSubject: 10_000_000,
  maxIncompatibilities: 100,
} as const

const charactersPerStep = 16

/** Bounds the work and stack of one operation. It counts steps, so results do not vary by load. */
export class Budget {
  readonly #maxSteps: number
  #steps = 0
  #depth = 0

  constructor(maxSteps: number = limits.maxSteps) {
    this.#maxSteps = maxSteps
  }

  get spent(): number {
    return this.#steps
  }

  spend(steps = 1): void {
    this.#steps += steps
    if (this.#steps > this.#maxSteps) {
      invalid(`Schema is too complex: processing it takes more than ${this.#maxSteps} steps`)
    }
  }

  /** Charges for building or scanning a string, and returns it. */
  text(text: string): string {
    this.spend(1 + text.length / charactersPerStep)
    return text
  }

  nested<T>(descend: () => T): T {
    this.spend()
    if (++this.#depth > limits.maxDepth) {
      invalid(`Schema is nested more than ${limits.maxDepth} levels deep`)
    }
    const result = descend()
    this.#depth--
    return result
  }
}

export function invalid(message: string): never {
  throw new InvalidSchemaError(abbreviate(message, 1000))
}

/** Shortens untrusted text for a message. */
export function abbreviate(text: string, maxLength = 200): string {
  return text.length > maxLength ? `${text.slice(0, maxLength)}...` : text
}

export function checkSize(subject: string, text: string): number {
  const bytes = Buffer.byteLength(text)
  if (bytes > limits.maxSchemaBytes) {
    invalid(`${subject} must be at most ${limits.maxSchemaBytes} bytes, got ${bytes}`)
  }
  return bytes
}

export function checkNameLength(name: string): string {
  if (name.length <= limits.maxNameLength) return name
  return invalid(
    `Name ${abbreviate(name)} must be at most ${limits.maxNameLength} characters, got ${name.length}`,
  )
}
