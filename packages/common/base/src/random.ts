/** Source of randomness, injected so that simulations are deterministic. */
export interface Random {
  /** Uniform integer in [0, 2^32). */
  uint32(): number
  /** `length` random bytes. */
  bytes(length: number): Buffer
}

/**
 * Returns 128 random bits as 22 base64url characters. Like Kafka's `Uuid.randomUuid`, never starts
 * with `-`, which CLI tools would parse as an option.
 */
export function randomId(random: Random): string {
  const bytes = random.bytes(16)
  const first = bytes[0] as number
  if (first >>> 2 === 62) bytes[0] = first & 0x7f
  return bytes.toString('base64url')
}
