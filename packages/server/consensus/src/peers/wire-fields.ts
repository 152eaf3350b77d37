/** Validating field accessors for untrusted messages. */
import { DecodeError } from '@naru/base'

function field(wire: object, name: string): unknown {
  return (wire as Readonly<Record<string, unknown>>)[name]
}

function throwInvalidField(name: string): never {
  throw new DecodeError(`Field ${name} is missing or has the wrong type`)
}

export function text(wire: object, name: string): string {
  const value = field(wire, name)
  return typeof value === 'string' ? value : throwInvalidField(name)
}

export function bool(wire: object, name: string): boolean {
  const value = field(wire, name)
  return typeof value === 'boolean' ? value : throwInvalidField(name)
}

export function int(wire: object, name: string): number {
  const value = field(wire, name)
  return typeof value === 'number' && Number.isSafeInteger(value) ? value : throwInvalidField(name)
}

/** A 64-bit integer, encoded as a decimal string. */
export function int64(wire: object, name: string): bigint {
  const value = field(wire, name)
  return typeof value === 'string' && /^-?\d{1,19}$/.test(value)
    ? BigInt(value)
    : throwInvalidField(name)
}

/** A 64-bit integer that must fit in a safe integer. */
export function safeInt64(wire: object, name: string): number {
  const value = Number(int64(wire, name))
  return Number.isSafeInteger(value) ? value : throwInvalidField(name)
}

export function bytes(wire: object, name: string): Buffer {
  const value = field(wire, name)
  return Buffer.isBuffer(value) ? value : throwInvalidField(name)
}

export function nested(wire: object, name: string): object {
  return optional(wire, name) ?? throwInvalidField(name)
}

/** A message that may be absent. */
export function optional(wire: object, name: string): object | undefined {
  const value = field(wire, name)
  if (value === undefined || value === null) return undefined
  return typeof value === 'object' ? value : throwInvalidField(name)
}

/** A repeated field; absent is empty. */
export function list<T>(wire: object, name: string, read: (element: unknown) => T): T[] {
  const value = field(wire, name) ?? []
  return Array.isArray(value) ? value.map(read) : throwInvalidField(name)
}

export function textElement(element: unknown): string {
  return typeof element === 'string' ? element : throwInvalidField('of a list')
}

export function objectElement(element: unknown): object {
  return typeof element === 'object' && element !== null ? element : throwInvalidField('of a list')
}
