/**
 * A client without a Kafka producer can attach an idempotency key to a write. The hash of the key
 * serves as the producer id, so that a partition recognizes a retry as it does for an idempotent
 * producer. Such a producer id is called keyed.
 */

/** Ids derived from idempotency keys occupy the upper half of the producer id space. */
const firstKeyedId = 1n << 62n

export function isKeyed(producerId: bigint): boolean {
  return producerId >= firstKeyedId
}

/** `digest`: at least 8 bytes of a cryptographic hash of the key. */
export function identityOfKey(digest: Buffer): {
  readonly producerId: bigint
  readonly producerEpoch: number
} {
  return {
    producerId: firstKeyedId | (digest.readBigUInt64BE(0) >> 2n),
    producerEpoch: 0,
  }
}
