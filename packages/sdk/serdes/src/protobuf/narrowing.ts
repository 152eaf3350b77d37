/**
 * Detects integers that a reader's schema would truncate. Protobuf lets a reader declare `int32`
 * for a field that was written as `int64`, and then silently keeps only the low bits.
 */
import { isMessageType } from '@naru/schemas/protobuf'
import { mismatch } from '../errors.ts'
import type { Message } from './message.ts'

const isInteger = (value: unknown) => typeof value === 'bigint' || Number.isInteger(value)

/** Compares the same bytes as two schemas decode them. Throws if an integer differs. */
export function checkIntegers(written: Message, read: Message): void {
  const byNumber = new Map(written.entries().map(([{ number }, value]) => [number, value]))
  for (const [field, value] of read) {
    const originals = [byNumber.get(field.number)].flat()
    for (const [index, item] of [value].flat().entries()) {
      const original = originals.at(field.isRepeated ? index : -1)
      if (isMessageType(field.type)) {
        if (original instanceof Map) checkIntegers(original, item as Message)
      } else if (isInteger(original) && BigInt(original as number) !== integerOf(item, original)) {
        throw mismatch(`a value that fits the field ${field.name}`, original)
      }
    }
  }
}

/** Returns `original` for a value that is not read as an integer. */
function integerOf(value: unknown, original: unknown): bigint {
  return BigInt((isInteger(value) || typeof value === 'boolean' ? value : original) as number)
}
