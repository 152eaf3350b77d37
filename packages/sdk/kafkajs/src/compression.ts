import {
  type CompressionType,
  compress,
  compressionTypes,
  decompress,
  maxDecompressedBytes,
} from '@naru/records'
import type { CompressionTypes } from './constants.ts'
import { KafkaJSNonRetriableError, KafkaJSNotImplemented } from './errors.ts'
import type { Untyped } from './types/client.ts'

type CodecId = Exclude<CompressionTypes, 0>

const builtIn = { 1: codecOf(1), 2: codecOf(2), 3: codecOf(3), 4: codecOf(4) }
const verified = new WeakSet<object>(Object.values(builtIn))
/** The errors of the registered codecs that could not compress at the last `connect`. */
const failures = new WeakMap<object, unknown>()

/**
 * The codec of each compression type. Messages always use the built-in ones, so a replacement must
 * implement the same standard format; otherwise `connect` rejects.
 */
export const CompressionCodecs: Record<CodecId, () => Untyped> = { ...builtIn }

/** Rejects if a registered codec has a format of its own, such as one that also encrypts. */
export async function verifyCodecs(): Promise<void> {
  const sample = Buffer.from('compression '.repeat(20))
  for (const [id, factory] of Object.entries(CompressionCodecs)) {
    if (verified.has(factory)) continue
    const type = compressionTypes[Number(id)] ?? 'none'
    let encoded: Buffer
    try {
      encoded = await factory().compress({ buffer: sample })
      failures.delete(factory)
    } catch (error) {
      // A codec may only decompress, or lack its addon. kafkajs fails only the sends that use it.
      if (typeof factory === 'function') failures.set(factory, error)
      continue
    }
    const decoded = await Promise.try(() =>
      decompress(type, Buffer.from(encoded), sample.length * 2),
    ).catch((error: unknown) => error)
    if (type === 'none' || !Buffer.isBuffer(decoded) || !decoded.equals(sample)) {
      const message = `CompressionCodecs[${id}] is not supported: it must write a standard format`
      throw new KafkaJSNotImplemented(message, decoded instanceof Error ? { cause: decoded } : {})
    }
    verified.add(factory)
  }
}

/** Throws if messages cannot be written with `type`. */
export function requireWritable(type: CompressionType): void {
  if (type === 'none') return
  const id = compressionTypes.indexOf(type) as CodecId
  // The format of such a codec is unknown. If it encrypts, the built-in one would write plaintext.
  if (!failures.has(CompressionCodecs[id])) return
  const cause = failures.get(CompressionCodecs[id])
  throw new KafkaJSNonRetriableError(
    new Error(`CompressionCodecs[${id}] cannot compress: ${cause}`, { cause }),
  )
}

function codecOf(id: CodecId) {
  const type = compressionTypes[id]
  return () => ({
    compress: async (encoder: { buffer: Buffer }) => compress(type, encoder.buffer),
    decompress: async (buffer: Buffer) => decompress(type, buffer, maxDecompressedBytes),
  })
}
